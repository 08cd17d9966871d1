//! The encoder, which checks each value of a record against its column, and writes the record as a
//! JSON line.
//!
//! With the option `deleted`, each line has Doris's delete sign. A delete keeps only its key and its
//! version. Doris validates it like any row, so its NOT NULL columns get the zero of their type.

mod known_fields;

use weir_sdk::formats::time::TimeZone;
use weir_sdk::formats::{json, short};
use weir_sdk::schema::{Schema, Type};
use weir_sdk::{Batch, Error, Framing, context};
use weir_table::changes::Deletes;
use weir_table::zone::{self, TableZone};
use weir_table::{Converter, Dialect, Mapping, Reason, Value};

use crate::config::checked::DorisConfig;
use crate::encode::mapping::{FieldFacts, LoadColumn};
use crate::encode::rows::{EncodedRows, push_line};
use crate::encode::scalar::{Strictness, ValueWriter};
use crate::encode::time::TimeWriter;
use crate::encode::zone::LoadZone;
use crate::table::definition::{DELETE_SIGN, DorisTable};
use known_fields::KnownFields;

/// Converts JSON or CSV records into JSON lines for one definition of the table.
pub(crate) struct JsonRowEncoder {
    pub(super) config: DorisConfig,
    /// The load's time zone, if it is a named zone, whose offset can change over the year.
    zone: Option<TimeZone>,
    /// The load's time zone of any kind, if the sink knows it.
    load_zone: Option<TimeZone>,
    table_zone: TableZone,
    /// See [`weir_sdk::schema::table::has_first_rules`].
    has_first_rules: bool,
    /// Whether the sink knows which columns have a default, and a load inserts whole rows.
    knows_required_columns: bool,
}

impl JsonRowEncoder {
    pub(crate) fn new(
        table: &DorisTable,
        config: &DorisConfig,
        zone: &LoadZone,
        has_first_rules: bool,
    ) -> Self {
        let header = zone.header.as_deref();
        let named = header.filter(|name| name.contains('/'));
        Self {
            config: config.clone(),
            zone: named.and_then(|name| name.parse().ok()),
            load_zone: header.and_then(|name| name.parse().ok()),
            table_zone: zone.of_table.clone(),
            has_first_rules,
            knows_required_columns: table.storage.is_some() && !config.updates_flexible_columns(),
        }
    }

    /// Encodes a batch as JSON lines, and rejects the records that do not fit. `batch.ends` must be
    /// filled in.
    pub(crate) fn rows(
        &self,
        mapping: &Mapping<LoadColumn>,
        schema: Option<&Schema>,
        batch: Batch<'_>,
    ) -> Result<EncodedRows, Error> {
        let dialect = JsonLine {
            encoder: self,
            removes_rows: mapping.deletes == Some(Deletes::Hard),
        };
        let mut converter = Converter::new(dialect, mapping).with_schema(schema);
        let mut bytes = Vec::with_capacity(batch.bytes.len() + batch.bytes.len() / 4);
        let mut rejections = Vec::new();
        let mut known = KnownFields::new(self, mapping);
        // A record that begins and ends in ASCII is valid UTF-8 if all records together are.
        let is_utf8 = json::utf8(batch.bytes).is_ok();
        let has_line_feeds =
            batch.framing == Framing::Bare && short::find(batch.bytes, b'\n').is_some();
        for (index, record) in batch.values()? {
            let start = bytes.len();
            if let Some(record) = record
                && (is_utf8 || json::utf8(record).is_ok())
                && known.append(record, &mut bytes)
            {
                if has_line_feeds {
                    let line = bytes.split_off(start);
                    push_line(&mut bytes, &line);
                } else {
                    bytes.push(b'\n');
                }
                continue;
            }
            bytes.push(b'{');
            let Err(reason) = converter.append(record, &mut bytes) else {
                if let Some(record) = record.filter(|_| !mapping.is_csv()) {
                    known.learn(record, bytes.split_at(start).1);
                }
                continue;
            };
            bytes.pop();
            match record.filter(|line| self.lets_doris_filter() && !line.is_empty()) {
                Some(line) => push_line(&mut bytes, line),
                None => rejections.push(reason.reject(index)),
            }
        }
        Ok(EncodedRows {
            bytes,
            count: batch.count - rejections.len() as u32,
            rejections,
        })
    }

    /// Checks a value that is not null, and appends it as JSON.
    pub(super) fn write_value(
        &self,
        to: &LoadColumn,
        value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Reason> {
        if let Value::Cell(text) | Value::Text(text) | Value::PlainText(text) = value
            && to.ordinary.get().has_text(text)
            && let Ok(text) = json::utf8(text)
        {
            json::write_text(text, out);
            return Ok(());
        }
        let mut writer = self.value_writer(to);
        // A CSV field has the document's text.
        writer.is_json &= !matches!(value, Value::Cell(_));
        writer.write(&to.name, &to.definition.kind, &value.parsed()?, out)
    }

    /// Whether an invalid record is sent unchanged, so that Doris drops it under
    /// `max_filter_ratio`. The first rules did that.
    fn lets_doris_filter(&self) -> bool {
        let config = &self.config;
        self.has_first_rules
            && config.max_filter_ratio > 0.0
            && !config.takes_changes()
            && !config.has_rules_for_values()
    }

    /// The rules for checking and writing the values of one column.
    #[inline]
    fn value_writer(&self, to: &LoadColumn) -> ValueWriter<'_> {
        let config = &self.config;
        let field = to.field.get();
        let strictness = if !self.has_first_rules {
            Strictness::All
        } else if context::is_repair() || self.lets_doris_filter() {
            // A repair replays records that are already decided, so it must reject none.
            Strictness::None
        } else if !config.strict && !to.finds_row {
            // `strict: false` applies only to plain values. An altered key or version would update
            // the wrong row.
            Strictness::None
        } else if field.has_type || config.has_spelling() {
            Strictness::All
        } else if config.takes_changes() {
            Strictness::Changes
        } else {
            Strictness::Items
        };
        ValueWriter {
            spelling: config.options.keys.spelling(),
            round: &config.options.keys.round,
            strictness,
            reads_escaped_quotes: config.reads_escaped_quotes,
            is_json: field.is_json && !self.has_first_rules,
            times: TimeWriter {
                load_zone: self.load_zone.as_ref(),
                zone: self.zone.as_ref(),
                table_zone: &self.table_zone,
                is_local: field.is_local,
            },
        }
    }

    /// Fails if Doris could not give a column its default for a record that lacks the field.
    fn allow_missing(&self, to: &LoadColumn) -> Result<(), Reason> {
        let is_required = to.definition.is_nullable == Some(false) && !to.definition.has_default();
        if self.has_first_rules || to.finds_row {
            Ok(())
        } else if self.config.updates_fixed_columns() {
            Err(
                "the field is missing, and the partial update would erase its column; for records \
                 with varying fields, use `unique_key_update_mode: UPDATE_FLEXIBLE_COLUMNS`"
                    .into(),
            )
        } else if is_required && self.knows_required_columns {
            Err("the field is missing, and its column is NOT NULL without a default".into())
        } else {
            Ok(())
        }
    }
}

/// Writes the members of a JSON line, and its end.
struct JsonLine<'a> {
    encoder: &'a JsonRowEncoder,
    /// Whether a delete sets Doris's delete sign, and not a column of the table.
    removes_rows: bool,
}

impl Dialect for JsonLine<'_> {
    type Type = LoadColumn;

    fn takes_json(&self, _: &LoadColumn) -> bool {
        false
    }

    fn value(&self, to: &LoadColumn, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), Reason> {
        let column = &to.definition;
        let is_nullable = column.is_nullable.map(|it| it || column.is_computed);
        let value = match value {
            Value::Cell([]) if column.is_non_text() => Value::Null,
            value => value,
        };
        match value {
            Value::Default => self.encoder.allow_missing(to),
            Value::Unused => {
                if let Some(zero) = column.kind.zero().filter(|_| is_nullable != Some(true)) {
                    json::write_name(&to.name, out);
                    out.extend_from_slice(zero.as_bytes());
                }
                Ok(())
            }
            Value::Null if to.finds_row => Err("each change needs a value for it".into()),
            Value::Null if is_nullable == Some(false) => {
                Err("the column is NOT NULL, but the record has no value for it".into())
            }
            value => {
                json::write_name(&to.name, out);
                self.encoder.write_value(to, value, out)
            }
        }
    }

    fn set_field_type(&self, to: &LoadColumn, kind: Option<&Type>) {
        to.field.set(FieldFacts {
            has_type: kind.is_some(),
            is_local: kind.is_some_and(zone::is_local),
            is_json: kind == Some(&Type::Json),
        });
        let column = &to.definition;
        let values = self.encoder.value_writer(to).ordinary_values(&column.kind);
        let needs_value = to.finds_row || column.is_nullable == Some(false);
        to.ordinary.set(if needs_value {
            values.without_null()
        } else {
            values
        });
    }

    fn mark(&self, is_delete: bool, out: &mut Vec<u8>) {
        json::write_name(DELETE_SIGN, out);
        out.push(b'0' + u8::from(is_delete && self.removes_rows));
    }

    fn end_row(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(b"}\n");
    }
}

#[cfg(test)]
mod tests;
