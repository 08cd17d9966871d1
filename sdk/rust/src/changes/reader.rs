//! Turns records into changes, and refuses a pipeline that would give a wrong copy.

use std::borrow::Cow;
use std::collections::BTreeMap;

use weir_formats::changes::DELETED;
use weir_formats::json::{self, Depth};

use super::Change;
use super::config::Marks;
use super::value::{self, Value};
use crate::error::refused;
use crate::schema::{self, Schema};
use crate::{Batch, Error, Format, Rejection, Role, Setup, context};

const NO_KEY: &str =
    "the records have no key; declare it in the pipeline, as in `types: { id: long key }`";
const NO_JSON: &str =
    "changes must be JSON; set the source's `format`, or add the step `format: { to: json }`";
const NO_DELETED: &str = "the records have the field `__deleted`; write `deleted: __deleted` in \
                          the config, or `deleted: false` to keep every change as a row";
const NO_REPLAY: &str = "without `version`, a replayed change could undo a newer one; update \
                         those rows at the source instead";
const UNORDERED: &str = "an older change of a key can arrive after a newer one";
const NULL: &str = "the value is null; if it is a tombstone, set `changes` at the source";
const NO_OBJECT: &str = "the record is no JSON object of valid Unicode, with at most 128 levels";

/// A change, and its record's index in the batch.
pub(super) struct Read {
    pub(super) index: u32,
    pub(super) is_delete: bool,
    pub(super) change: Change,
}

pub(super) struct Reader {
    marks: Marks,
    version: Option<String>,
    /// The sorted names of the key's columns, from the first batch on.
    key: Vec<String>,
}

/// The name and the raw JSON value of each field of a record.
type Fields<'a> = Vec<(Cow<'a, str>, &'a str)>;

impl Reader {
    pub(super) fn open(
        marks: Marks,
        version: Option<String>,
        setup: &Setup,
    ) -> Result<Self, Error> {
        let reader = Self {
            marks,
            version,
            key: Vec::new(),
        };
        let has_types = schema::ask(true);
        if setup.role == Role::Committer {
            return Ok(reader);
        }
        if setup.input.format != Format::Json {
            return Err(refused(NO_JSON));
        }
        if !has_types
            || schema::all_in_hand()
                .iter()
                .any(|schema| schema.key().is_empty())
        {
            return Err(refused(NO_KEY));
        }
        match context::unordered() {
            _ if reader.version.is_some() => {}
            _ if context::is_replay() && matches!(reader.marks, Marks::In(_)) => {
                return Err(refused(NO_REPLAY));
            }
            Some(why) if context::is_replay() => crate::warn!("{UNORDERED}: {why}"),
            Some(why) => return Err(refused(format!("{UNORDERED}: {why}"))),
            None => {}
        }
        Ok(reader)
    }

    /// Parses the records of a batch into changes. Invalid records are added to `rejections`.
    pub(super) fn read(
        &mut self,
        batch: Batch<'_>,
        rejections: &mut Vec<Rejection>,
    ) -> Result<Vec<Read>, Error> {
        let schema = schema::of_batch().unwrap_or_default();
        self.keep_key(schema.key())?;
        let mut all = Vec::new();
        for (index, record) in batch.values()? {
            let fields = record
                .ok_or(NULL)
                .and_then(|record| fields(record).ok_or(NO_OBJECT));
            if self.marks == Marks::Unexpected
                && fields
                    .as_ref()
                    .is_ok_and(|fields| find(fields, DELETED).is_some())
            {
                return Err(refused(NO_DELETED));
            }
            match fields
                .map_err(str::to_owned)
                .and_then(|fields| self.change(index, fields, &schema))
            {
                Ok(read) => all.push(read),
                Err(reason) => rejections.push(Rejection { index, reason }),
            }
        }
        Ok(all)
    }

    fn keep_key(&mut self, mut key: Vec<String>) -> Result<(), Error> {
        key.sort();
        if key.is_empty() {
            return Err(refused(NO_KEY));
        }
        if !self.key.is_empty() && self.key != key {
            let old = self.key.join(", ");
            let new = key.join(", ");
            return Err(refused(format!(
                "the key was ({old}), and is now ({new}), so old rows would stay; declare one key \
                 in the pipeline's `types`"
            )));
        }
        self.key = key;
        Ok(())
    }

    fn change(&self, index: u32, mut fields: Fields<'_>, schema: &Schema) -> Result<Read, String> {
        let version = self.version.as_ref().map(|name| {
            let version =
                find(&fields, name).and_then(|written| value::integer(&value::text(written)));
            version.ok_or_else(|| {
                format!(
                    "the field {name} is missing, or no long, but `version` needs it in every \
                     record"
                )
            })
        });
        let is_delete = self.take_mark(&mut fields)?;
        let version = version.transpose()?;
        if is_delete {
            fields.retain(|(name, _)| self.key.iter().any(|key| key == name));
        }
        let mut row = BTreeMap::new();
        let mut spelled = BTreeMap::new();
        let mut line = vec![b'{'];
        for (name, written) in fields {
            let kind = schema.get(&name).and_then(|column| column.kind.as_ref());
            let unfit = || {
                format!(
                    "column {name}: the value does not fit the type {}",
                    kind.map(ToString::to_string).unwrap_or_default()
                )
            };
            let (value, written) = value::typed(kind, written).ok_or_else(unfit)?;
            json::write_name(&name, &mut line);
            json::write_compact(written.as_bytes(), &mut line);
            if let Some(key) = self.key.iter().find(|key| **key == name) {
                spelled.insert(key, value::text(&written).into_owned());
            }
            row.insert(name.into_owned(), value);
        }
        line.push(b'}');
        for column in schema
            .columns()
            .iter()
            .filter(|column| column.key || (column.required && !is_delete))
        {
            match row.get(&column.name) {
                _ if matches!(&self.marks, Marks::In(mark) if *mark == column.name) => {}
                None | Some(Value::Null) => {
                    return Err(format!(
                        "column {}: the value is missing or null",
                        column.name
                    ));
                }
                Some(Value::List(_) | Value::Object(_)) if column.key => {
                    return Err(format!(
                        "column {}: a key cannot be a list or an object",
                        column.name
                    ));
                }
                Some(_) => {}
            }
        }
        let key = self
            .key
            .iter()
            .filter_map(|name| Some((name.clone(), row.get(name)?.clone())))
            .collect();
        let key_text = joined(spelled.into_values().collect());
        let json = json::utf8(&line)?.to_owned();
        Ok(Read {
            index,
            is_delete,
            change: Change {
                key,
                key_text,
                version,
                row,
                json,
            },
        })
    }

    fn take_mark(&self, fields: &mut Fields<'_>) -> Result<bool, String> {
        let Marks::In(mark) = &self.marks else {
            return Ok(false);
        };
        let is_delete =
            find(fields, mark).and_then(|written| value::boolean(&value::text(written)));
        fields.retain(|(name, _)| name != mark);
        is_delete.ok_or_else(|| {
            format!(
                "the field {mark} is missing, or neither true nor false; keep it in each `map` \
                 step, or correct `deleted`"
            )
        })
    }
}

fn fields(record: &[u8]) -> Option<Fields<'_>> {
    json::check(record, Depth::Limited).ok()?;
    // Only an escape can give half a surrogate pair.
    let text = json::utf8(record).ok()?;
    if text.contains("\\u") {
        value::untyped(text.trim_ascii())?;
    }
    Some(json::members(record).ok()?.collect())
}

fn find<'a>(fields: &Fields<'a>, wanted: &str) -> Option<&'a str> {
    fields
        .iter()
        .rfind(|(name, _)| name == wanted)
        .map(|(_, written)| *written)
}

fn joined(parts: Vec<String>) -> String {
    let escaped = |part: &String| part.replace('\\', r"\\").replace(',', r"\,");
    if parts.len() == 1 {
        parts.concat()
    } else {
        Vec::from_iter(parts.iter().map(escaped)).join(",")
    }
}
