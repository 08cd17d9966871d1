//! The columns of a converted record. They depend only on its schemas and the configuration.

use std::collections::HashMap;
use std::sync::Arc;

use weir_formats::decode::changes::DELETED;
use weir_formats::decode::changes::binlog::Table;
use weir_formats::decode::{Datum, Remark};
use weir_formats::json;
use weir_formats::types::{Clock, Column, Details, Schema, Type};

use crate::kafka::config::KafkaSourceConfig;
use crate::kafka::config::changes::Changes;
use crate::kafka::config::metadata::{MetadataValue, Spelling};
use crate::kafka::config::tables::TABLE_IN_KEY;

/// A partition may mix the schemas of all tables of a database. A full cache is cleared.
const SCHEMAS_KEPT: usize = 4096;

/// What is known of a record's key.
pub(super) enum Key<'a> {
    Typed(Datum<'a>),
    /// Its columns, as [`Datum::columns`] would give them.
    Plain(Schema),
}

/// Caches the schema of a converted record, by the ids of its value's and its key's schema.
#[derive(Default)]
pub(super) struct Described {
    newest: Option<(Ids, Option<Arc<Schema>>)>,
    all: HashMap<Ids, Option<Arc<Schema>>>,
}

type Ids = [Option<u64>; 2];

impl Key<'_> {
    /// JSON tells the names of its fields. Only `key_format` tells a type.
    pub(super) fn of_json(key: &[u8], kind: Option<Type>) -> Self {
        Self::Plain(match json::members(key) {
            Ok(members) => members.map(|(name, _)| Column::new(&name, None)).collect(),
            Err(_) => vec![Column::new("", kind)].into(),
        })
    }
}

impl Described {
    pub(super) fn newest(&self) -> Option<&Arc<Schema>> {
        self.newest.as_ref()?.1.as_ref()
    }

    pub(super) fn add(
        &mut self,
        config: &KafkaSourceConfig,
        value: Option<Datum<'_>>,
        key: Option<Key<'_>>,
    ) {
        let key_id = key.as_ref().map(|key| match key {
            Key::Typed(datum) => datum.schema_id(),
            Key::Plain(schema) => schema.id(),
        });
        let ids = [value.map(|value| value.schema_id()), key_id];
        self.add_with(ids, || {
            let key = key.map(|key| match key {
                Key::Typed(datum) => datum.columns(None),
                Key::Plain(schema) => schema.into(),
            });
            let own = value.map(|value| value.columns(config.row_field()));
            describe(
                config,
                value,
                own.unwrap_or_default(),
                &key.unwrap_or_default(),
            )
        });
    }

    /// Adds the schema of a message of Canal or Maxwell.
    pub(super) fn add_table(&mut self, config: &KafkaSourceConfig, table: &Table) {
        self.add_with([Some(table.id), None], || {
            let key = Vec::from_iter(table.key.iter().map(|name| Column::new(name, None)));
            describe(config, None, table.columns.clone(), &key)
        });
    }

    #[inline]
    fn add_with(&mut self, ids: Ids, describe: impl FnOnce() -> Option<Schema>) {
        if self
            .newest
            .as_ref()
            .is_some_and(|(newest, _)| *newest == ids)
        {
            return;
        }
        if self.all.len() == SCHEMAS_KEPT {
            self.all.clear();
        }
        let schema = self
            .all
            .entry(ids)
            .or_insert_with(|| describe().map(Arc::new));
        self.newest = Some((ids, schema.clone()));
    }
}

/// `own` has the columns of the record's value.
fn describe(
    config: &KafkaSourceConfig,
    value: Option<Datum<'_>>,
    mut own: Vec<Column>,
    key: &[Column],
) -> Option<Schema> {
    own.retain(|column| !column.name.is_empty());
    if own.is_empty() && config.changes.is_none() {
        return None;
    }
    // The table's name in a key is no part of the primary key, once each table has its own target.
    let is_table_name =
        |column: &&Column| config.omits_table_in_key() && column.name == TABLE_IN_KEY;
    let key = &Vec::from_iter(key.iter().filter(|it| !is_table_name(it)).cloned());
    let added = |name: &str, kind| Column {
        metadata: true,
        ..Column::new(name, kind)
    };
    let metadata = config
        .metadata
        .parts()
        .into_iter()
        .map(|(name, part)| added(name, type_of(&part, key)));
    let mut details = details(config, value, key);
    details.is_key_only = own.is_empty();
    let mark = config.changes.map(|_| added(DELETED, Type::Boolean));
    Some(
        row(config, own.into(), key)
            .into_iter()
            .chain(mark)
            .chain(metadata)
            .collect::<Schema>()
            .with_details(&details),
    )
}

fn details(config: &KafkaSourceConfig, value: Option<Datum<'_>>, key: &[Column]) -> Details {
    let shaping = config.shaping();
    let shaped = |name: &str| Some(shaping.name(name)?.into_owned());
    let remarks = value
        .map(|value| value.remarks(config.row_field()))
        .unwrap_or_default();
    let bits = remarks
        .iter()
        .filter(|(_, remark)| matches!(remark, Remark::Bits | Remark::VaryingBits));
    let mut details = Details::new(
        key.iter()
            .filter_map(|column| shaped(&column.name))
            .collect(),
        bits.filter_map(|(name, _)| shaped(name)).collect(),
    );
    let changed = value.filter(|_| config.changes.is_some());
    let defaults = changed.map(|value| value.defaults(config.row_field()));
    let defaults = defaults.into_iter().flatten();
    details.defaults = defaults
        .filter_map(|(name, default)| Some((shaped(&name)?, default)))
        .collect();
    details
}

/// The value's columns with those of the key, as the rows of changes have them.
fn row(config: &KafkaSourceConfig, own: Schema, key: &[Column]) -> Vec<Column> {
    let keyed = key.iter().map(|column| {
        let name = config
            .key_field
            .as_ref()
            .filter(|_| column.name.is_empty())
            .unwrap_or(&column.name);
        Column {
            name: name.clone(),
            key: true,
            ..own.get(name).unwrap_or(column).clone()
        }
    });
    let all: Schema = own.columns().iter().cloned().chain(keyed).collect();
    let Some(changes) = config.changes else {
        return all.filtered(|name| own.get(name).is_some()).into();
    };
    let shaping = config.shaping();
    let joins_key =
        changes == Changes::Upsert || config.whole_key == Some(true) || own.columns().is_empty();
    let kept = all.filtered(|name| {
        !name.is_empty() && shaping.name(name).is_some() && (joins_key || own.get(name).is_some())
    });
    Vec::from(kept)
        .into_iter()
        .filter_map(|column| {
            Some(Column {
                name: shaping.name(&column.name)?.into_owned(),
                ..column
            })
        })
        .collect()
}

fn type_of(part: &MetadataValue, key: &[Column]) -> Type {
    match (part, key) {
        (MetadataValue::Key(Spelling::Text), [Column { name, kind, .. }]) if name.is_empty() => {
            kind.clone().unwrap_or(Type::String)
        }
        (MetadataValue::Key(Spelling::Text), [_, ..])
        | (MetadataValue::Headers(_) | MetadataValue::Before, _) => Type::Json,
        (
            MetadataValue::Topic
            | MetadataValue::Key(_)
            | MetadataValue::Header(..)
            | MetadataValue::Op
            | MetadataValue::SourceTable
            | MetadataValue::SourceSchema
            | MetadataValue::RecordName,
            _,
        ) => Type::String,
        (MetadataValue::Partition, _) => Type::Int,
        (MetadataValue::Offset | MetadataValue::Version, _) => Type::Long,
        (MetadataValue::Timestamp | MetadataValue::SourceTime, _) => Type::time(Clock::Utc),
    }
}
