//! A sink that keeps a copy of a table in a document store with a bulk API. It makes the mistake
//! that its configuration names, and is correct without one.

mod document;

use std::collections::BTreeSet;

use mistaken_client::{Action, BulkClient, Config, Item, Mistake};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use weir_sdk::changes::{Change, Changes, ChangesSink, Value};
use weir_sdk::{Error, Profile, Rejection, Setup};

/// The characters that are percent-encoded in a document id.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

struct TableCopy {
    client: BulkClient,
    cached_columns: BTreeSet<String>,
}

weir_sdk::export!(Changes<TableCopy>);

impl ChangesSink for TableCopy {
    const NAME: &'static str = "mistaken-sink";
    const NEEDS: &'static [(&'static str, &'static str)] = mistaken_client::NEEDS;
    type Config = Config;

    fn open(config: Config, _: &Setup) -> Result<Self, Error> {
        Ok(Self {
            client: BulkClient::new(config),
            cached_columns: BTreeSet::new(),
        })
    }

    fn target(&self) -> String {
        self.client.profile().target
    }

    fn profile(&self, _: Profile) -> Profile {
        self.client.profile()
    }

    fn upsert(&mut self, changes: &[Change]) -> Result<Vec<Rejection>, Error> {
        if self.client.makes(Mistake::CachesColumns) && self.cached_columns.is_empty() {
            let schema = weir_sdk::schema::of_batch().unwrap_or_default();
            let declared = schema.columns().iter().map(|column| &column.name);
            let seen = changes.iter().flat_map(|change| change.row.keys());
            self.cached_columns = declared.chain(seen).cloned().collect();
        }
        let mut items = Vec::new();
        for (index, change) in (0..).zip(changes) {
            let mut fields = document::fields(change)?;
            if self.client.makes(Mistake::CachesColumns) {
                fields.retain(|field| self.cached_columns.contains(&*field.name));
            }
            if self.client.makes(Mistake::TakesColumnsFromTheFirstRow)
                && let Some(first) = changes.first()
            {
                fields.retain(|field| first.row.contains_key(&*field.name));
            }
            items.push(Item {
                index,
                id: self.id(change),
                document: document::encode(&self.client, &fields),
            });
        }
        self.client.send(Action::Put, &items)
    }

    fn delete(&mut self, changes: &[Change]) -> Result<Vec<Rejection>, Error> {
        let mut items = Vec::new();
        for (index, change) in (0..).zip(changes) {
            let id = if self.client.makes(Mistake::DoesNotEscapeDeletedIds) {
                Vec::from_iter(change.key.values().map(key_text)).join(":")
            } else {
                self.id(change)
            };
            items.push(Item {
                index,
                id,
                document: String::new(),
            });
        }
        self.client.send(Action::Delete, &items)
    }
}

impl TableCopy {
    /// Returns the document id: the percent-encoded columns of the primary key, joined by colons.
    fn id(&self, change: &Change) -> String {
        let encode = |value| utf8_percent_encode(&key_text(value), RESERVED).to_string();
        let columns: Vec<String> = change.key.values().map(encode).collect();
        if self.client.makes(Mistake::JoinsKeyColumns) {
            return columns.concat();
        }
        columns.join(":")
    }
}

fn key_text(value: &Value) -> String {
    match value {
        Value::Text(text) => text.clone(),
        Value::Integer(number) => number.to_string(),
        Value::Float(number) => number.to_string(),
        Value::Boolean(truth) => truth.to_string(),
        // The SDK rejects a record with such a value in its primary key.
        Value::Null | Value::List(_) | Value::Object(_) => String::new(),
    }
}
