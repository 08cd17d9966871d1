//! Reads each value of a record, and writes the record as a JSON line. With `deleted`, each line
//! has the delete sign. A delete keeps only its key and its version. Doris checks it like any row,
//! so its NOT NULL columns get the zero of their type.

mod read;

use weir_sdk::error::refused;
use weir_sdk::formats::names::Matcher;
use weir_sdk::formats::time::TimeZone;
use weir_sdk::formats::{Value, json};
use weir_sdk::schema::{Clock, Schema, Type};
use weir_sdk::table::changes::Part;
use weir_sdk::{Batch, Error, Rejection, context};

use crate::changes::check_table;
use crate::config::Config;
use crate::headers::field_names;
use crate::rows::{NO_VALUE, Rows};
use crate::table::{Column, DELETE_SIGN, Table, is_hidden};
use crate::value::{Rigour, Speller};
use read::{Cell, Record};

pub(crate) struct Encoder {
    config: Config,
    slots: Vec<Slot>,
    /// Finds a field's index in `slots`.
    places: Matcher,
    /// For CSV: what each cell fills.
    cells: Option<Vec<Cell>>,
    /// The id of the schema that the slots know.
    schema: Option<u64>,
    /// The load's zone, if its offset changes.
    zone: Option<TimeZone>,
}

/// A column that a load reads.
struct Slot {
    /// Its key in a line.
    field: String,
    part: Part,
    column: Column,
    /// That of its field.
    kind: Option<Type>,
    /// Whether the records are older than this column of the key, so that its default finds their
    /// rows.
    is_newer: bool,
}

impl Encoder {
    pub(crate) fn new(table: &Table, config: &Config, zone: Option<&str>) -> Result<Self, Error> {
        let key = if config.takes_changes() {
            check_table(table, config)?
        } else {
            Vec::new()
        };
        let listed = field_names(config.columns.as_deref().unwrap_or_default());
        let mut slots = Vec::new();
        for column in &table.columns {
            let is_it = |name: &String| name.eq_ignore_ascii_case(&column.name);
            let part = match () {
                () if key.iter().any(is_it) => Part::Key,
                () if config.version.iter().any(is_it) => Part::Version,
                () if config.deleted.iter().any(is_it) => Part::Mark,
                () => Part::Value,
            };
            // Doris reads the keys of a line as `columns` spells them.
            let field = match listed.is_empty() {
                true => Some(&*column.name),
                false => listed
                    .iter()
                    .copied()
                    .find(|name| name.eq_ignore_ascii_case(&column.name)),
            };
            match field {
                Some(field) => slots.push(Slot {
                    field: field.to_owned(),
                    part,
                    column: column.clone(),
                    kind: None,
                    is_newer: false,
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
        // An expression of `columns` may read these.
        for name in listed.iter().filter(|name| {
            table.column(name).is_none()
                && !is_hidden(name)
                && config.deleted.as_deref() != Some(name)
        }) {
            slots.push(Slot {
                field: (*name).to_owned(),
                part: Part::Value,
                column: Column::default(),
                kind: None,
                is_newer: false,
            });
        }
        let places =
            Matcher::new(slots.iter().map(|slot| &*slot.field)).with_renamed(&config.renamed);
        let zone = zone
            .filter(|name| name.contains('/'))
            .and_then(|name| name.parse().ok());
        Ok(Self {
            config: config.clone(),
            slots,
            places,
            cells: None,
            schema: None,
            zone,
        })
    }

    /// The batch must have its ends.
    pub(crate) fn rows(
        &mut self,
        schema: Option<&Schema>,
        batch: Batch<'_>,
    ) -> Result<Rows<'static>, Error> {
        self.learn(schema);
        let spellers: Vec<_> = self.slots.iter().map(|slot| self.speller(slot)).collect();
        let mut bytes = Vec::with_capacity(batch.bytes.len() + batch.bytes.len() / 4);
        let mut rejections = Vec::new();
        for (index, record) in batch.values()? {
            let start = bytes.len();
            let read = record
                .ok_or_else(|| NO_VALUE.to_owned())
                .and_then(|record| self.read(record));
            let Err(reason) =
                read.and_then(|record| self.push_line(&record, &spellers, &mut bytes))
            else {
                continue;
            };
            bytes.truncate(start);
            // With `max_filter_ratio`, Doris drops such a line.
            let line = record.filter(|line| {
                self.config.lets_doris_filter() && self.cells.is_none() && !line.is_empty()
            });
            match line.map(|line| json::write_line(line, &mut bytes)) {
                Some(Ok(())) => bytes.push(b'\n'),
                Some(Err(_)) | None => rejections.push(Rejection { index, reason }),
            }
        }
        Ok(Rows {
            bytes: bytes.into(),
            count: batch.count - rejections.len() as u32,
            rejections,
        })
    }

    /// The values of one record, with their columns. With `warns`, it names those that Doris would
    /// round.
    pub(crate) fn sample<'a>(&self, record: &'a [u8], warns: bool) -> Vec<(&Column, Value<'a>)> {
        let values = self
            .read(record)
            .map(|record| record.values)
            .unwrap_or_default();
        for (slot, value) in self.slots.iter().zip(&values).filter(|_| warns) {
            let speller = Speller {
                rigour: Rigour::None,
                ..self.speller(slot)
            };
            speller
                .write(&slot.field, &slot.column.kind, value, &mut Vec::new())
                .ok();
        }
        self.slots
            .iter()
            .map(|slot| &slot.column)
            .zip(values)
            .collect()
    }

    fn learn(&mut self, schema: Option<&Schema>) {
        if std::mem::replace(&mut self.schema, schema.map(Schema::id)) == self.schema {
            return;
        }
        let fields = schema.map(Schema::columns).unwrap_or_default();
        let has_key = fields.iter().any(|field| field.key);
        for slot in &mut self.slots {
            slot.kind = None;
            slot.is_newer = has_key && slot.part == Part::Key && slot.column.default.is_some();
        }
        let places = self
            .places
            .pair(&Vec::from_iter(fields.iter().map(|field| &field.name)));
        for (field, place) in fields.iter().zip(places) {
            if let Some(slot) = place.and_then(|place| self.slots.get_mut(place)) {
                slot.kind.clone_from(&field.kind);
                slot.is_newer = false;
            }
        }
    }

    fn speller(&self, slot: &Slot) -> Speller<'_> {
        let config = &self.config;
        let rigour = match () {
            // The records of a repair are decided.
            () if context::is_repair() || config.lets_doris_filter() => Rigour::None,
            () if config.exact => Rigour::All,
            // A changed key or version would hit the wrong row, so `strict` does not count for
            // them.
            () if !config.strict && slot.part == Part::Value => Rigour::None,
            () if slot.kind.is_some() || config.has_spelling() => Rigour::All,
            () if config.takes_changes() => Rigour::Changes,
            () => Rigour::Items,
        };
        let has = |clock| {
            slot.kind.as_ref().is_some_and(|kind| {
                kind.contains(&|kind| matches!(kind, Type::Time(own, _) if *own == clock))
            })
        };
        let is_local = has(Clock::Local) && !has(Clock::Utc);
        Speller {
            spelling: config.spelling,
            round: &config.round,
            rigour,
            zone: self.zone.as_ref(),
            is_local,
        }
    }

    fn push_line(
        &self,
        record: &Record<'_>,
        spellers: &[Speller<'_>],
        out: &mut Vec<u8>,
    ) -> Result<(), String> {
        let flag = |is_set: bool| if is_set { "1" } else { "0" };
        out.push(b'{');
        for ((slot, speller), value) in self.slots.iter().zip(spellers).zip(&record.values) {
            let Slot { field, column, .. } = slot;
            let is_nullable = column
                .is_nullable
                .map(|is_nullable| is_nullable || column.is_computed);
            match (slot.part, value) {
                (Part::Mark, _) => push_member(field, flag(record.is_delete), out),
                (Part::Value, _) if record.is_delete => {
                    column
                        .kind
                        .zero()
                        .filter(|_| is_nullable != Some(true))
                        .into_iter()
                        .for_each(|zero| push_member(field, zero, out));
                }
                // A missing key stays missing, so that Doris uses the column's default.
                (_, Value::Missing) if slot.is_newer => {}
                (part, Value::Missing) | (part @ (Part::Key | Part::Version), Value::Null) => {
                    part.allow_none(field)?
                }
                (_, Value::Null) if is_nullable == Some(false) => {
                    return Err(format!("column {field}: it is NOT NULL"));
                }
                _ => {
                    json::write_name(field, out);
                    speller.write(field, &column.kind, value, out)?;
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
        // The writer deals with these keys, as in any other line.
        for (name, written) in record.unknown.iter().filter(|_| !record.is_delete) {
            push_member(name, written, out);
        }
        out.extend_from_slice(b"}\n");
        Ok(())
    }
}

fn push_member(name: &str, written: &str, out: &mut Vec<u8>) {
    json::write_name(name, out);
    // A nested value may have line feeds.
    json::write_compact(written.as_bytes(), out);
}
