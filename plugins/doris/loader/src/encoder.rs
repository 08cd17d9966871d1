//! The encoder, which checks each value of a record against its column, and writes the record as a
//! JSON line.
//!
//! With the key `deleted`, each line has Doris's delete sign. A delete keeps only its key and its
//! version. Doris validates it like any row, so its NOT NULL columns get the zero of their type.

mod read;

use weir_sdk::error::refused;
use weir_sdk::formats::names::Matcher;
use weir_sdk::formats::time::TimeZone;
use weir_sdk::formats::{Value, json};
use weir_sdk::schema::{Clock, Schema, Type};
use weir_sdk::table::changes::Part;
use weir_sdk::{Batch, Error, Rejection, context};

use crate::changes::check_table;
use crate::config::DorisConfig;
use crate::headers::field_names;
use crate::rows::{EncodedRows, NO_VALUE};
use crate::table::{DELETE_SIGN, DorisColumn, DorisTable, is_hidden};
use crate::value::{Strictness, ValueWriter};
use read::{CsvCell, ParsedRecord};

/// Converts JSON or CSV records into JSON lines for one definition of the table.
pub(crate) struct JsonRowEncoder {
    config: DorisConfig,
    slots: Vec<ColumnSlot>,
    /// Maps the name of a record's field to its index in `slots`.
    matcher: Matcher,
    /// For CSV input, the meaning of each cell of a row, in order. `None` for JSON input.
    cells: Option<Vec<CsvCell>>,
    /// The id of the record schema whose types were last copied into the slots.
    schema: Option<u64>,
    /// The load's time zone, if it is a named zone, whose offset can change over the year.
    zone: Option<TimeZone>,
}

/// A column that the load fills, or a field that an expression in the key `columns` reads.
struct ColumnSlot {
    /// The JSON key under which Doris expects the column's value.
    field: String,
    /// The column's role in a change: key, version, delete mark or plain value.
    part: Part,
    column: DorisColumn,
    /// The type of the record field that fills this column, if the records have a schema.
    kind: Option<Type>,
    /// Whether this key column was added after the records were written. Their rows then have the
    /// column's default, so a record without the field still matches its row.
    is_newer_than_records: bool,
}

impl JsonRowEncoder {
    pub(crate) fn new(
        table: &DorisTable,
        config: &DorisConfig,
        zone: Option<&str>,
    ) -> Result<Self, Error> {
        let key = if config.takes_changes() {
            check_table(table, config)?
        } else {
            Vec::new()
        };
        let listed = field_names(config.columns.as_deref().unwrap_or_default());
        let mut slots = Vec::new();
        for column in &table.columns {
            let is_this_column = |name: &String| name.eq_ignore_ascii_case(&column.name);
            let part = if key.iter().any(is_this_column) {
                Part::Key
            } else if config.version.iter().any(is_this_column) {
                Part::Version
            } else if config.deleted.iter().any(is_this_column) {
                Part::Mark
            } else {
                Part::Value
            };
            // If the key `columns` lists names, Doris expects the JSON keys in that spelling.
            let field = match listed.is_empty() {
                true => Some(&*column.name),
                false => listed
                    .iter()
                    .copied()
                    .find(|name| name.eq_ignore_ascii_case(&column.name)),
            };
            match field {
                Some(field) => slots.push(ColumnSlot {
                    field: field.to_owned(),
                    part,
                    column: column.clone(),
                    kind: None,
                    is_newer_than_records: false,
                }),
                None if part == Part::Value => {}
                None => {
                    return Err(refused(format!(
                        "every change needs the column {}; add its plain name to `columns`",
                        column.name
                    )));
                }
            }
        }
        // Names in `columns` that are no table columns get a slot too, because an expression in
        // that list may read them.
        for name in listed.iter().filter(|name| {
            table.column(name).is_none()
                && !is_hidden(name)
                && config.deleted.as_deref() != Some(name)
        }) {
            slots.push(ColumnSlot {
                field: (*name).to_owned(),
                part: Part::Value,
                column: DorisColumn::default(),
                kind: None,
                is_newer_than_records: false,
            });
        }
        let matcher =
            Matcher::new(slots.iter().map(|slot| &*slot.field)).with_renamed(&config.renamed);
        let zone = zone
            .filter(|name| name.contains('/'))
            .and_then(|name| name.parse().ok());
        Ok(Self {
            config: config.clone(),
            slots,
            matcher,
            cells: None,
            schema: None,
            zone,
        })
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
            .slots
            .iter()
            .map(|slot| self.value_writer(slot))
            .collect();
        let mut bytes = Vec::with_capacity(batch.bytes.len() + batch.bytes.len() / 4);
        let mut rejections = Vec::new();
        for (index, record) in batch.values()? {
            let start = bytes.len();
            let read = record
                .ok_or_else(|| NO_VALUE.to_owned())
                .and_then(|record| self.read(record));
            let Err(reason) =
                read.and_then(|record| self.push_line(&record, &value_writers, &mut bytes))
            else {
                continue;
            };
            bytes.truncate(start);
            // With `max_filter_ratio`, an invalid JSON record is sent unchanged, and Doris drops
            // it.
            let line = record.filter(|line| {
                self.config.lets_doris_filter() && self.cells.is_none() && !line.is_empty()
            });
            match line.map(|line| json::write_line(line, &mut bytes)) {
                Some(Ok(())) => bytes.push(b'\n'),
                Some(Err(_)) | None => rejections.push(Rejection { index, reason }),
            }
        }
        Ok(EncodedRows {
            bytes: bytes.into(),
            count: batch.count - rejections.len() as u32,
            rejections,
        })
    }

    /// Parses one record, and returns each column with its value. If `warns` is true, also logs a
    /// warning for each value that Doris would round or cut.
    pub(crate) fn sample<'a>(
        &self,
        record: &'a [u8],
        warns: bool,
    ) -> Vec<(&DorisColumn, Value<'a>)> {
        let values = self
            .read(record)
            .map(|record| record.values)
            .unwrap_or_default();
        if warns {
            for (slot, value) in self.slots.iter().zip(&values) {
                let value_writer = ValueWriter {
                    strictness: Strictness::None,
                    ..self.value_writer(slot)
                };
                value_writer
                    .write(&slot.field, &slot.column.kind, value, &mut Vec::new())
                    .ok();
            }
        }
        self.slots
            .iter()
            .map(|slot| &slot.column)
            .zip(values)
            .collect()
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
        for slot in &mut self.slots {
            slot.kind = None;
            slot.is_newer_than_records =
                has_key && slot.part == Part::Key && slot.column.default.is_some();
        }
        let indexes = self
            .matcher
            .pair(&Vec::from_iter(fields.iter().map(|field| &field.name)));
        for (field, index) in fields.iter().zip(indexes) {
            if let Some(slot) = index.and_then(|index| self.slots.get_mut(index)) {
                slot.kind.clone_from(&field.kind);
                slot.is_newer_than_records = false;
            }
        }
    }

    /// The rules for checking and writing the values of one slot's column.
    fn value_writer(&self, slot: &ColumnSlot) -> ValueWriter<'_> {
        let config = &self.config;
        let strictness = if context::is_repair() || config.lets_doris_filter() {
            // A repair replays records that are already decided, so it must reject none.
            Strictness::None
        } else if config.exact {
            Strictness::All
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
        let has = |clock| {
            slot.kind.as_ref().is_some_and(|kind| {
                kind.contains(&|kind| matches!(kind, Type::Time(own, _) if *own == clock))
            })
        };
        let is_local = has(Clock::Local) && !has(Clock::Utc);
        ValueWriter {
            spelling: config.spelling,
            round: &config.round,
            strictness,
            zone: self.zone.as_ref(),
            is_local,
        }
    }

    /// Appends a parsed record as one JSON line. An error is the reason for rejecting the record.
    fn push_line(
        &self,
        record: &ParsedRecord<'_>,
        value_writers: &[ValueWriter<'_>],
        out: &mut Vec<u8>,
    ) -> Result<(), String> {
        let flag = |is_set: bool| if is_set { "1" } else { "0" };
        out.push(b'{');
        for ((slot, value_writer), value) in
            self.slots.iter().zip(value_writers).zip(&record.values)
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
                    part.allow_none(field)?
                }
                (_, Value::Null) if is_nullable == Some(false) => {
                    return Err(format!("column {field}: it is NOT NULL"));
                }
                _ => {
                    json::write_name(field, out);
                    value_writer.write(field, &column.kind, value, out)?;
                }
            }
        }
        if self.config.deleted.is_some() {
            push_member(
                DELETE_SIGN,
                flag(record.is_delete && self.slots.iter().all(|slot| slot.part != Part::Mark)),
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
}

/// Appends a JSON member whose value is already written as JSON.
fn push_member(name: &str, written: &str, out: &mut Vec<u8>) {
    json::write_name(name, out);
    // Compact the value, because a nested one may contain line feeds.
    json::write_compact(written.as_bytes(), out);
}
