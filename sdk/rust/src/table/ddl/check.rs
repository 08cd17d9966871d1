//! Compares a batch with the table that its transaction writes.

use weir_formats::{Field, Picker, Rows, Value};

use super::room::Room;
use super::{Definition, Follower};
use crate::error::{Cause, broken, refused, unavailable};
use crate::schema::{Schema, Type};
use crate::table::bytes::Spelling;
use crate::table::changes::is_delete;
use crate::table::names::bare;
use crate::{Batch, Error, Format};

/// A column that may not hold all values of its field's type.
pub(super) struct Narrow {
    field: String,
    old: Definition,
    new: Definition,
    /// The room of each. Only a value that the new one holds counts: any other is a bad record.
    rooms: [Room; 2],
}

impl Follower {
    /// Fails if the table must change first. The batch has its ends.
    pub fn check(&mut self, schema: Option<&Schema>, batch: Batch<'_>) -> Result<(), Error> {
        let Some(schema) = schema else { return Ok(()) };
        if !self.narrow.contains_key(&schema.id()) {
            if self.addition(schema)?.is_some() {
                return Err(
                    unavailable(format!("{} gets them before the next transaction", self.rules.relation)).with_cause(Cause::NewColumns)
                );
            }
            self.check_bytes(schema)?;
            self.warn_of_lacking(schema);
            self.narrow.insert(schema.id(), self.find_narrow(schema));
        }
        self.narrow.get(&schema.id()).filter(|narrow| !narrow.is_empty()).map_or(Ok(()), |narrow| self.check_values(narrow, batch))
    }

    /// Hexadecimal digits are often valid base64, too.
    fn check_bytes(&self, schema: &Schema) -> Result<(), Error> {
        let Some((key, given)) = self.rules.bytes else { return Ok(()) };
        for (kind, due, word) in [(Type::Bytes, Spelling::Base64, "base64"), (Type::HexBytes, Spelling::Hex, "hex")] {
            let is_binary = |own: &Type| *own == kind || matches!(own, Type::List(item) if **item == kind);
            if let Some((name, _)) = self.rules.fields(schema).find(|(_, field)| given != due && field.kind.as_ref().is_some_and(is_binary))
            {
                return Err(refused(format!(
                    "the bytes of {name:?} come in {word}; set `{key}: {word}`, or declare the field as a string"
                )));
            }
        }
        Ok(())
    }

    fn warn_of_lacking(&mut self, schema: &Schema) {
        let is_in_header = |name: &str| self.input.columns.iter().any(|field| bare(field) == bare(name));
        let is_news = |name: &String| !self.lacked.contains(name) && self.rules.deleted.as_ref() != Some(name) && !is_in_header(name);
        let new: Vec<_> = self.unfilled(schema).map(|old| old.name.clone()).filter(is_news).collect();
        if self.keys.add_columns && schema.has_values() && !new.is_empty() {
            crate::warn!(
                "the schema of some records lacks {new:?}, so their new rows in {} have NULL or the default there",
                self.rules.relation
            );
            self.lacked.extend(new);
        }
    }

    fn find_narrow(&self, schema: &Schema) -> Vec<Narrow> {
        let key_columns = self.table.iter().filter(|old| old.is_key).count();
        let all = self.rules.fields(schema).filter(|(name, _)| !self.rules.round.contains(name)).filter_map(|(name, field)| {
            let old = self.table.iter().find(|old| old.name == *name)?.clone();
            let kind = self.syntax.kind(field.kind.as_ref()?, if old.is_key { key_columns } else { 0 });
            // JSON's `null` can be a document.
            let is_needed = field.required || old.is_key || self.rules.version.as_ref() == Some(name) || field.kind == Some(Type::Json);
            let new = Definition { kind, not_null: old.not_null && is_needed, ..old.clone() };
            Some(Narrow { field: field.name.clone(), rooms: [&old, &new].map(|column| Room::of(&column.kind)), old, new })
        });
        all.filter(|Narrow { old, new, rooms: [has, needs], .. }| old.not_null != new.not_null || has != needs && *has != Room::Any)
            .collect()
    }

    fn check_values(&self, narrow: &[Narrow], batch: Batch<'_>) -> Result<(), Error> {
        let is_csv = self.input.format == Format::Csv;
        let mut picker = if is_csv { Picker::csv(self.input.columns.clone(), Rows::Exact) } else { Picker::json() };
        let slots = narrow.iter().map(|column| picker.want(&Field::key(&column.field))).collect::<Result<Vec<_>, _>>().map_err(broken)?;
        let mark = self.rules.deleted.as_ref().and_then(|mark| picker.want(&Field::key(mark)).ok());
        for (_, record) in batch.values()? {
            let Some(Ok(fields)) = record.map(|record| picker.pick(record)) else { continue };
            let deletes = mark.as_ref().is_some_and(|mark| is_delete("", fields.bytes(mark).ok().flatten().as_deref()) == Ok(true));
            for (Narrow { old, new, rooms: [has, needs], .. }, slot) in
                narrow.iter().zip(&slots).filter(|(one, _)| !deletes || one.old.is_key)
            {
                let overflows = |text: &str| !(is_csv && text.is_empty()) && needs.holds(text) && !has.holds(text);
                let wider = match fields.get(slot) {
                    Ok(Value::Null) if old.not_null != new.not_null => Definition { not_null: false, ..old.clone() },
                    Ok(Value::Text(text)) if overflows(&text) => new.clone(),
                    Ok(Value::Number(text) | Value::Nested(text)) if overflows(text) => new.clone(),
                    _ => continue,
                };
                let sql = self.syntax.change(old, &wider);
                return Err(refused(format!(
                    "the column {:?} cannot hold the value of a record, and Weir changes no column; run: {sql}",
                    old.name
                )));
            }
        }
        Ok(())
    }
}
