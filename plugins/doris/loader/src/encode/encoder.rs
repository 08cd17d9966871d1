//! The encoder, which checks each value of a record against its column, and writes the record as a
//! JSON line.
//!
//! With the key `deleted`, each line has Doris's delete sign. A delete keeps only its key and its
//! version. Doris validates it like any row, so its NOT NULL columns get the zero of their type.

use std::collections::BTreeSet;

use weir_sdk::formats::time::TimeZone;
use weir_sdk::formats::{Value, json, short};
use weir_sdk::schema::Schema;
use weir_sdk::table::changes::Part;
use weir_sdk::table::faults::RecordFaults;
use weir_sdk::table::model::{OrdinaryRecords, OrdinaryValues};
use weir_sdk::table::zone::{self, TableZone};
use weir_sdk::{Batch, Error, Rejection, context};

use crate::config::checked::DorisConfig;
use crate::encode::record_reader::{ColumnSlot, ParsedRecord, RecordReader};
use crate::encode::rows::{EncodedRows, NO_VALUE, push_line};
use crate::encode::scalar::{Strictness, ValueWriter};
use crate::encode::time::TimeWriter;
use crate::encode::zone::LoadZone;
use crate::table::definition::{DELETE_SIGN, DorisTable};

/// Converts JSON or CSV records into JSON lines for one definition of the table.
pub(crate) struct JsonRowEncoder {
    /// Parses each record, and has the columns that the load fills.
    reader: RecordReader,
    /// The id of the record schema whose types were last copied into the slots.
    schema: Option<u64>,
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
    ) -> Result<Self, Error> {
        let header = zone.header.as_deref();
        let named = header.filter(|name| name.contains('/'));
        Ok(Self {
            reader: RecordReader::new(table, config)?,
            schema: None,
            zone: named.and_then(|name| name.parse().ok()),
            load_zone: header.and_then(|name| name.parse().ok()),
            table_zone: zone.of_table.clone(),
            has_first_rules,
            knows_required_columns: table.storage.is_some() && !config.updates_flexible_columns(),
        })
    }

    /// Makes the encoder treat the following records as CSV rows with these column names.
    pub(crate) fn set_header(&mut self, names: &[String]) -> Result<(), Error> {
        self.reader.set_header(names)
    }

    /// Encodes a batch as JSON lines, and rejects the records that do not fit. `batch.ends` must be
    /// filled in.
    pub(crate) fn rows(
        &mut self,
        schema: Option<&Schema>,
        batch: Batch<'_>,
    ) -> Result<EncodedRows<'static>, Error> {
        self.apply_schema(schema);
        let value_writers: Vec<_> = self
            .reader
            .slots
            .iter()
            .map(|slot| self.value_writer(slot))
            .collect();
        let mut bytes = Vec::with_capacity(batch.bytes.len() + batch.bytes.len() / 4);
        let mut rejections = Vec::new();
        let mut ordinary = OrdinaryRecords::default();
        for (index, record) in batch.values()? {
            if let Some(record) = record
                && ordinary.contains(record)
                && short::find(record, b'\n').is_none()
            {
                bytes.extend_from_slice(record);
                bytes.push(b'\n');
                continue;
            }
            let start = bytes.len();
            let read = record
                .ok_or_else(|| NO_VALUE.to_owned())
                .and_then(|record| self.reader.read(record));
            let Err(reason) =
                read.and_then(|record| self.push_record(&record, &value_writers, &mut bytes))
            else {
                self.learn(record.unwrap_or_default(), &value_writers, &mut ordinary);
                continue;
            };
            bytes.truncate(start);
            match record.filter(|line| self.lets_doris_filter() && !line.is_empty()) {
                Some(line) => push_line(&mut bytes, line, true),
                None => rejections.push(Rejection { index, reason }),
            }
        }
        Ok(EncodedRows {
            bytes: bytes.into(),
            count: batch.count - rejections.len() as u32,
            rejections,
        })
    }

    /// Tells `ordinary` which records with the fields of this accepted one can be sent unchanged.
    /// CSV rows and change events always need to be written again.
    fn learn(&self, record: &[u8], writers: &[ValueWriter<'_>], ordinary: &mut OrdinaryRecords) {
        let RecordReader {
            config,
            slots,
            matcher,
            cells,
        } = &self.reader;
        if cells.is_some() || config.takes_changes() {
            return;
        }
        let mut seen = BTreeSet::new();
        let mut values_of = |name: &str| {
            let index = matcher.exact(name).filter(|index| seen.insert(*index))?;
            let slot = slots.get(index).filter(|slot| slot.field == name)?;
            let values = writers.get(index)?.ordinary_values(&slot.column.kind);
            let is_not_null = slot.column.is_nullable == Some(false);
            Some(if is_not_null {
                values.without_null()
            } else {
                values
            })
        };
        ordinary.learn(record, |name| {
            values_of(name).unwrap_or(OrdinaryValues::NONE)
        });
    }

    /// Whether an invalid record is sent unchanged, so that Doris drops it under
    /// `max_filter_ratio`. The first rules did that.
    fn lets_doris_filter(&self) -> bool {
        let config = &self.reader.config;
        self.has_first_rules
            && config.max_filter_ratio > 0.0
            && !config.takes_changes()
            && !config.has_rules_for_values()
    }

    /// Copies the field types of the record schema into the slots, if the schema has changed.
    fn apply_schema(&mut self, schema: Option<&Schema>) {
        let id = schema.map(Schema::id);
        if self.schema == id {
            return;
        }
        self.schema = id;
        let fields = schema.map(Schema::columns).unwrap_or_default();
        let has_key = fields.iter().any(|field| field.key);
        for slot in &mut self.reader.slots {
            slot.kind = None;
            slot.is_newer_than_records =
                has_key && slot.part == Part::Key && slot.column.default.is_some();
        }
        let indexes = self
            .reader
            .matcher
            .pair(&Vec::from_iter(fields.iter().map(|field| &field.name)));
        for (field, index) in fields.iter().zip(indexes) {
            if let Some(slot) = index.and_then(|index| self.reader.slots.get_mut(index)) {
                slot.kind.clone_from(&field.kind);
                slot.is_newer_than_records = false;
            }
        }
    }

    /// The rules for checking and writing the values of one slot's column.
    fn value_writer(&self, slot: &ColumnSlot) -> ValueWriter<'_> {
        let config = &self.reader.config;
        let strictness = if !self.has_first_rules {
            Strictness::All
        } else if context::is_repair() || self.lets_doris_filter() {
            // A repair replays records that are already decided, so it must reject none.
            Strictness::None
        } else if !config.strict && slot.part == Part::Value {
            // `strict: false` applies only to plain values. An altered key or version would update
            // the wrong row.
            Strictness::None
        } else if slot.kind.is_some() || config.has_spelling() {
            Strictness::All
        } else if config.takes_changes() {
            Strictness::Changes
        } else {
            Strictness::Items
        };
        ValueWriter {
            spelling: config.spelling,
            round: &config.round,
            strictness,
            reads_escaped_quotes: config.reads_escaped_quotes,
            times: TimeWriter {
                load_zone: self.load_zone.as_ref(),
                zone: self.zone.as_ref(),
                table_zone: &self.table_zone,
                is_local: slot.kind.as_ref().is_some_and(zone::is_local),
            },
        }
    }

    /// Appends a parsed record as one JSON line. An error is the reason for rejecting the record.
    fn push_record(
        &self,
        record: &ParsedRecord<'_>,
        value_writers: &[ValueWriter<'_>],
        out: &mut Vec<u8>,
    ) -> Result<(), String> {
        let flag = |is_set: bool| if is_set { "1" } else { "0" };
        let mut faults = RecordFaults::default();
        out.push(b'{');
        for ((slot, value_writer), value) in self
            .reader
            .slots
            .iter()
            .zip(value_writers)
            .zip(&record.values)
        {
            let ColumnSlot { field, column, .. } = slot;
            let is_nullable = column
                .is_nullable
                .map(|is_nullable| is_nullable || column.is_computed);
            match (slot.part, value) {
                (Part::Mark, _) => push_member(field, flag(record.is_delete), out),
                (Part::Value, _) if record.is_delete => {
                    if is_nullable != Some(true)
                        && let Some(zero) = column.kind.zero()
                    {
                        push_member(field, zero, out);
                    }
                }
                // Leave out a key column that is newer than the record, so that Doris uses the
                // column's default.
                (_, Value::Missing) if slot.is_newer_than_records => {}
                (part, Value::Missing) | (part @ (Part::Key | Part::Version), Value::Null) => {
                    part.allow_none(field)?;
                    self.allow_missing(slot)?;
                }
                (_, Value::Null) if is_nullable == Some(false) => {
                    return Err(format!(
                        "column {field}: the column is NOT NULL, but the record has no value for \
                         it"
                    ));
                }
                _ => {
                    json::write_name(field, out);
                    faults.note(field, value_writer.write(field, &column.kind, value, out));
                }
            }
        }
        faults.finish()?;
        if self.reader.config.deleted.is_some() {
            push_member(
                DELETE_SIGN,
                flag(
                    record.is_delete
                        && self.reader.slots.iter().all(|slot| slot.part != Part::Mark),
                ),
                out,
            );
        }
        // Keep the members without a column. The later check of JSON lines applies `unknown_fields`
        // to them, as it does for records that are sent unchanged.
        if !record.is_delete {
            for (name, written) in &record.unknown {
                push_member(name, written, out);
            }
        }
        out.extend_from_slice(b"}\n");
        Ok(())
    }

    /// Fails if Doris could not give a column its default for a record that lacks the field.
    fn allow_missing(&self, ColumnSlot { field, column, .. }: &ColumnSlot) -> Result<(), String> {
        let is_required = column.is_nullable == Some(false) && !column.has_default();
        if self.has_first_rules {
            Ok(())
        } else if self.reader.config.updates_fixed_columns() {
            Err(format!(
                "the field {field:?} is missing, and the partial update would erase its column; \
                 for records with varying fields, use `unique_key_update_mode: \
                 UPDATE_FLEXIBLE_COLUMNS`"
            ))
        } else if is_required && self.knows_required_columns {
            Err(format!(
                "the field {field:?} is missing, and its column is NOT NULL without a default"
            ))
        } else {
            Ok(())
        }
    }
}

/// Appends a JSON member whose value is already written as JSON.
fn push_member(name: &str, written: &str, out: &mut Vec<u8>) {
    json::write_name(name, out);
    // Compact the value, because a nested one may contain line feeds.
    json::write_compact(written.as_bytes(), out);
}

#[cfg(test)]
mod tests;
