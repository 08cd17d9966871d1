//! Rewrites changes as JSON lines for a unique-key table. With `deleted`, each line has the delete sign.
//! A delete keeps only its key and its version. Doris checks it like any row, so its NOT NULL columns
//! get the zero of their type.

use std::borrow::Cow;
use std::collections::BTreeMap;

use weir_sdk::error::refused;
use weir_sdk::formats::{csv, json};
use weir_sdk::table::changes::{Part, check_replay, is_delete, no_mark, warn_of_text_mark};
use weir_sdk::{Batch, Error, Rejection};

use crate::config::Config;
use crate::headers::field_names;
use crate::rows::{NO_VALUE, Rows};
use crate::table::{DELETE_SIGN, Table};
use crate::value::Kind;

pub(crate) const NEEDS_SEQUENCE: &str = "`version` needs a table that was created with the property `function_column.sequence_col`";

pub(crate) struct Changes {
    slots: Vec<Slot>,
    /// Each field's index in `slots`.
    places: BTreeMap<String, usize>,
    /// The field that marks a delete.
    mark: Option<String>,
    /// For CSV: the field of each cell, and whether an empty cell is NULL.
    cells: Option<Vec<(String, bool)>>,
    is_strict: bool,
}

/// A column that a load reads.
struct Slot {
    /// Its key in a line.
    field: String,
    part: Part,
    kind: Kind,
    is_nullable: Option<bool>,
}

impl Changes {
    /// `None` if the records are plain rows. `header` is that of a CSV input.
    pub(crate) fn new(table: &Table, config: &Config, header: Option<&[String]>) -> Result<Option<Self>, Error> {
        if !config.takes_changes() {
            return Ok(None);
        }
        let (key, listed) = (check_table(table, config)?, field_names(config.columns.as_deref().unwrap_or_default()));
        config.deleted.iter().try_for_each(|mark| check_replay(config.version.is_some(), table.column(mark).is_some()))?;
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
            let field = if listed.is_empty() {
                Some(&*column.name)
            } else {
                listed.iter().copied().find(|name| name.eq_ignore_ascii_case(&column.name))
            };
            match field {
                Some(field) => slots.push(Slot { field: field.to_owned(), part, kind: Kind::of(column), is_nullable: column.is_nullable }),
                None if part == Part::Value => {}
                None => return Err(refused(format!("every change needs the column {}; add its plain name to `columns`", column.name))),
            }
        }
        let places = slots.iter().enumerate().map(|(place, slot)| (slot.field.clone(), place)).collect();
        let mut changes = Self { slots, places, mark: config.deleted.clone(), cells: None, is_strict: config.strict };
        if let Some(header) = header {
            let names = if listed.is_empty() { header.iter().map(String::as_str).collect() } else { listed };
            changes.cells = Some(changes.cells(table, &names)?);
        }
        Ok(Some(changes))
    }

    /// The names of a CSV header are SQL, so their case does not count.
    fn cells(&self, table: &Table, names: &[&str]) -> Result<Vec<(String, bool)>, Error> {
        let needed = || self.mark.iter().chain(self.slots.iter().filter(|slot| slot.part != Part::Value).map(|slot| &slot.field));
        if let Some(field) = needed().find(|field| !names.iter().any(|name| name.eq_ignore_ascii_case(field))) {
            return Err(refused(format!(
                "every change needs the field {field}, and the CSV has no such column; name it in the source's `columns`"
            )));
        }
        let cell = |name: &&str| {
            let field = self.mark.iter().chain(self.places.keys()).find(|field| field.eq_ignore_ascii_case(name));
            (field.map_or(*name, String::as_str).to_owned(), table.column(name).is_some_and(|column| column.is_no_text()))
        };
        Ok(names.iter().map(cell).collect())
    }

    /// `fields` are those of the first records, if they are known.
    pub(crate) fn warn(&self, table: &Table, config: &Config, fields: &[String]) {
        let Some(mark) = &self.mark else { return };
        if self.cells.is_none() && !fields.is_empty() && !fields.contains(mark) {
            weir_sdk::warn!("the first records would be rejected: {}", no_mark(mark));
        }
        if table.column(mark).is_some_and(|column| !column.is_no_text()) {
            warn_of_text_mark(mark);
        }
        if config.version.is_none() {
            let unknown =
                if table.has_sequence.is_none() { " If the table has one, deletes are lost unless `version` names it." } else { "" };
            weir_sdk::warn!(
                "without a sequence column, Doris promises no order for the changes of a key within one load.{unknown} Set `version`, and \
                 give the table {} the property `function_column.sequence_col`",
                config.table
            );
        } else if table.has_sequence.is_none() {
            weir_sdk::warn!(
                "this version of Doris does not report the sequence column of {0}. Unless `version` names it, deletes are lost; compare it with \
                 `SHOW CREATE TABLE {0}`",
                config.table
            );
        }
    }

    /// The batch must have its ends.
    pub(crate) fn rows(&self, batch: Batch<'_>) -> Result<Rows<'static>, Error> {
        let (mut bytes, mut rejections) = (Vec::with_capacity(batch.bytes.len() + batch.bytes.len() / 4), Vec::new());
        for (index, record) in batch.values()? {
            let start = bytes.len();
            let pushed = match (record, &self.cells) {
                (None, _) => Err(NO_VALUE.into()),
                (Some(record), None) => self.push_line(record, &mut bytes),
                (Some(row), Some(cells)) => as_json(row, cells).and_then(|record| self.push_line(&record, &mut bytes)),
            };
            if let Err(reason) = pushed {
                bytes.truncate(start);
                rejections.push(Rejection { index, reason });
            }
        }
        Ok(Rows { bytes: bytes.into(), count: batch.count - rejections.len() as u32, rejections })
    }

    fn push_line(&self, record: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        let (mut values, mut marks, mut unknown) = (vec![None; self.slots.len()], None, Vec::new());
        for (name, written) in json::members(record)? {
            let value = match self.places.get(&*name).and_then(|place| values.get_mut(*place)) {
                _ if self.mark.as_deref() == Some(&*name) => &mut marks,
                Some(value) => value,
                None => {
                    unknown.push((name, written));
                    continue;
                }
            };
            if value.replace(written).is_some() {
                return Err(format!("the field {name:?} appears twice"));
            }
        }
        let is_delete = self.mark.as_ref().map_or(Ok(false), |mark| is_delete(mark, marks.map(str::as_bytes)))?;
        let flag = |is_set: bool| if is_set { "1" } else { "0" };
        out.push(b'{');
        for (slot, value) in self.slots.iter().zip(values) {
            let value = match slot.part {
                Part::Mark => Some(flag(is_delete).into()),
                Part::Value if is_delete => slot.kind.zero().filter(|_| slot.is_nullable != Some(true)).map(Cow::from),
                Part::Key | Part::Version | Part::Value => self.checked(slot, value)?,
            };
            // A missing key stays missing, so that Doris uses the column's default.
            value.into_iter().for_each(|value| push_member(&slot.field, &value, out));
        }
        if self.mark.is_some() {
            push_member(DELETE_SIGN, flag(is_delete && self.slots.iter().all(|slot| slot.part != Part::Mark)), out);
        }
        // The writer deals with these keys, as in any other line.
        unknown.iter().filter(|(name, _)| !is_delete && name != DELETE_SIGN).for_each(|(name, value)| push_member(name, value, out));
        out.extend_from_slice(b"}\n");
        Ok(())
    }

    fn checked<'a>(&self, slot: &Slot, value: Option<&'a str>) -> Result<Option<Cow<'a, str>>, String> {
        let blame = |why| format!("column {}: {why}", slot.field);
        match value {
            Some("null") if slot.part == Part::Value && slot.is_nullable == Some(false) => Err(blame("it is NOT NULL")),
            None | Some("null") => slot.part.allow_none(&slot.field).map(|()| value.map(Cow::from)),
            // A changed key or version would hit the wrong row, so `strict` does not count for them.
            Some(value) if self.is_strict || slot.part != Part::Value => {
                slot.kind.check(value).map(|()| Some(slot.kind.respell(value))).map_err(blame)
            }
            Some(value) => Ok(Some(slot.kind.respell(value))),
        }
    }
}

/// Checks `key` and `version`, and returns the key's columns.
fn check_table(table: &Table, config: &Config) -> Result<Vec<String>, Error> {
    let name = &config.table;
    if !table.is_unique {
        return Err(refused(format!(
            "`key`, `deleted` and `version` need a table with a UNIQUE KEY, and {name} has none; remove these keys"
        )));
    }
    if let Some(column) = config.key.iter().chain(&config.version).find(|column| table.column(column).is_none()) {
        return Err(refused(format!("the table {name} has no column {column}; correct `key` or `version`")));
    }
    let reported: Vec<_> = table.columns.iter().filter(|column| column.is_key == Some(true)).map(|column| column.name.clone()).collect();
    let within = |some: &[String], all: &[String]| some.iter().all(|one| all.iter().any(|other| other.eq_ignore_ascii_case(one)));
    let is_same = within(&config.key, &reported) && within(&reported, &config.key);
    let why = match (table.has_sequence, &config.version) {
        _ if !is_same && !config.key.is_empty() && !reported.is_empty() => {
            format!("the table {name} has the key {}; correct or remove `key`", reported.join(", "))
        }
        _ if reported.is_empty() && config.key.is_empty() && config.deleted.is_some() => {
            format!("this version of Doris does not report the key of the table {name}; list its columns in `key`")
        }
        (Some(false), Some(_)) => format!("the table {name} has no sequence column; {NEEDS_SEQUENCE}"),
        (_, Some(version)) if table.column(version).zip(table.sequence_kind.as_ref()).is_some_and(|(own, kind)| own.kind != *kind) => {
            format!(
                "the sequence column of the table {name} has another type than {version}, so it is another column, and Doris would ignore deletes; \
             name that column in `version`, or create the table with `function_column.sequence_col` set to {version}"
            )
        }
        (Some(true), None) if config.deleted.is_some() => {
            format!(
                "the table {name} has a sequence column, and Doris ignores a delete without a value in it; name that column in `version`"
            )
        }
        _ => return Ok(if reported.is_empty() { config.key.clone() } else { reported }),
    };
    Err(refused(why))
}

fn as_json(row: &[u8], cells: &[(String, bool)]) -> Result<Vec<u8>, String> {
    let (mut record, mut values) = (vec![b'{'], csv::fields(row));
    for (field, empty_is_null) in cells {
        let value = values.next().ok_or("the row has fewer fields than the header")??;
        match value.filter(|value: &Cow<'_, [u8]>| !value.is_empty() || !(*empty_is_null || field.is_empty())) {
            None if field.is_empty() => {}
            None => push_member(field, "null", &mut record),
            Some(_) if field.is_empty() => return Err("a column without a name has a value".into()),
            Some(value) => {
                json::write_name(field, &mut record);
                json::write_text(json::utf8(&value)?, &mut record);
            }
        }
    }
    record.push(b'}');
    values.next().map_or(Ok(record), |_| Err("the row has more fields than the header".into()))
}

fn push_member(name: &str, value: &str, out: &mut Vec<u8>) {
    json::write_name(name, out);
    // A nested value may have line feeds.
    if value.starts_with(['{', '[']) { json::write_compact(value.as_bytes(), out) } else { out.extend_from_slice(value.as_bytes()) }
}
