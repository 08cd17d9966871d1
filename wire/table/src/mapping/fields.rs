//! Matches the fields of a record or a CSV header against a [`Mapping`]. Decides what happens to
//! unknown and missing fields, and words the advice for the user.

use std::cell::RefCell;
use std::collections::BTreeSet;

use weir_formats::names::{bare, has_indent};

use super::{ColumnOrigin, CsvFieldUse, Mapping, Written};
use crate::changes::{Part, no_mark};
use crate::{Dialect, Missing, Reason, Unknown, Value};
use weir_contract::Error;
use weir_contract::error::refused;
use weir_contract::schema::{self, Schema};

/// The most fields that one instance warns about.
const MAX_WARNED_FIELDS: usize = 20;
/// The most bytes of a dropped field's name that a warning shows.
const MAX_NAME_BYTES: usize = 100;
/// A phrase that occurs in the reason whenever a record is rejected for an unknown field.
pub const NO_COLUMN: &str = "has no column that the sink writes";
/// The most fields that a mapping keeps in `unknown_fields`. In some inputs, each record has a new one.
const MAX_UNKNOWN_FIELDS: usize = 100;

thread_local! {
    /// The fields that this instance has warned about. The set is not part of a mapping, because a
    /// mapping lasts only for one transaction.
    static WARNED_FIELDS: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
}

/// What a column gets for a missing field.
#[derive(Clone, Copy)]
pub(crate) enum Filling {
    Null,
    /// The column's default in a new row, and the stored value in an upsert.
    DefaultOrStored,
    /// The column's default in any row.
    Default,
}

impl Filling {
    #[inline]
    pub(crate) fn write<D: Dialect>(
        self,
        dialect: &D,
        to: &D::Type,
        out: &mut Vec<u8>,
    ) -> Result<(), Reason> {
        match self {
            Self::Null => dialect.value(to, Value::Null, out),
            Self::DefaultOrStored => dialect.value(to, Value::Default, out),
            Self::Default => dialect.default(to, out),
        }
    }
}

impl<T> Mapping<T> {
    /// Decides what to do with each field of a CSV header, or fails if the header does not fit the
    /// table. `fields` is `header` with each name spelled as the mapping knows it.
    pub(super) fn plan_header(
        &self,
        header: &[String],
        fields: &[String],
        schema: Option<&Schema>,
    ) -> Result<Vec<CsvFieldUse>, Error> {
        let has_other_spelling = || {
            !fields.iter().any(|field| self.indexes.contains_key(field))
                && fields.iter().any(|field| self.similar(field).is_some())
        };
        self.check_any_written(fields)
            .and_then(|()| self.plan_fields(fields, schema))
            .map_err(|why| refused(header_mismatch(header, &why, has_other_spelling())))
    }

    /// Returns the field of the schema that fills each written column.
    pub(crate) fn fields_in<'a>(
        &self,
        schema: Option<&'a Schema>,
    ) -> Vec<Option<&'a schema::Column>> {
        let fields = schema.map(Schema::columns).unwrap_or_default();
        let names = Vec::from_iter(fields.iter().map(|field| &field.name));
        let mut typed = vec![None; self.written.len()];
        for (field, index) in fields.iter().zip(self.matcher.pair(&names)) {
            if let Some(slot) = index.and_then(|index| typed.get_mut(index)) {
                *slot = Some(field);
            }
        }
        typed
    }

    /// Matches a CSV header that differs from the first header. Returns, for each of its fields,
    /// what to do with it and the index of its column.
    pub(crate) fn match_header(
        &self,
        header: &[String],
        schema: Option<&Schema>,
    ) -> Result<Vec<(CsvFieldUse, Option<usize>)>, Error> {
        let fields = self.respelled(header, self.matcher.pair_header(header));
        Ok(self
            .plan_header(header, &fields, schema)?
            .into_iter()
            .zip(fields.iter().map(|field| self.indexes.get(field).copied()))
            .collect())
    }

    /// Replaces each name in `fields` with the mapping's name for the column at its entry of
    /// `places`.
    fn respelled(&self, fields: &[String], indexes: Vec<Option<usize>>) -> Vec<String> {
        let written = indexes
            .into_iter()
            .map(|column_index| self.written.get(column_index?));
        fields
            .iter()
            .zip(written)
            .map(|(name, to)| match to {
                Some(to) if !self.is_left_out(name) => to.field.clone(),
                _ => name.clone(),
            })
            .collect()
    }

    fn is_left_out(&self, field: &str) -> bool {
        self.unwritten.contains_key(field) || self.omitted.iter().any(|omitted| omitted == field)
    }

    /// Finds the index of a column for a JSON field that has no column of exactly its name. A
    /// renamed field always matches. A similar name matches only in a table format, or if the
    /// schema has the field. `is_free` says whether a column is still unfilled.
    pub(crate) fn find_other_column(
        &self,
        field: &str,
        schema: Option<&Schema>,
        is_free: impl Fn(usize) -> bool,
    ) -> Option<usize> {
        let may_differ = self.origin == ColumnOrigin::Format
            || schema.is_some_and(|schema| schema.get(field).is_some());
        if (!may_differ && self.matcher.renamed(field).is_none())
            || self.is_left_out(field)
            || !(0..self.written.len()).any(&is_free)
        {
            return None;
        }
        self.matcher.other(field, is_free)
    }

    /// Warns if records with these fields would be rejected, or would become rows of only NULL. A
    /// probe calls this with the fields of the source's first records.
    pub fn warn_of_misfit(&self, fields: &[String]) {
        let schema = weir_contract::schema::expected();
        let is_free = |column_index| {
            self.written
                .get(column_index)
                .is_some_and(|to: &Written<T>| !fields.contains(&to.field))
        };
        let column_index = |field: &String| {
            let column_index = self.find_other_column(field, Some(&schema), is_free)?;
            (!self.indexes.contains_key(field)).then_some(column_index)
        };
        let fields = &self.respelled(fields, fields.iter().map(column_index).collect());
        if let Err(why) = self.plan_fields(fields, Some(&schema)) {
            weir_contract::warn!("some of the first records would be rejected: {why}");
        } else if let Err(why) = self.check_any_written(fields) {
            weir_contract::warn!("the first records would become rows of only NULL: {why}");
        }
    }

    /// Fails if none of these fields is written. With `unknown_fields: ignore` and
    /// `missing_fields: set_null`, such records would become rows of only NULL.
    fn check_any_written(&self, fields: &[String]) -> Result<(), String> {
        if fields.is_empty() || fields.iter().any(|field| self.indexes.contains_key(field)) {
            return Ok(());
        }
        if let Some(field) = fields.iter().find(|field| self.similar(field).is_some()) {
            return Err(format!(
                "the field {field:?} differs from its column only in case or spacing; {}",
                self.advice(field)
            ));
        }
        let wanted: Vec<_> = self.written.iter().map(|one| one.field.as_str()).collect();
        Err(format!(
            "the record has none of the fields that the sink writes to the table: {}",
            wanted.join(", ")
        ))
    }

    /// Decides what to do with each of these fields. Fails if a record with them does not fit the
    /// table.
    fn plan_fields(
        &self,
        fields: &[String],
        schema: Option<&Schema>,
    ) -> Result<Vec<CsvFieldUse>, String> {
        // `fields` is empty when a probe finds no JSON records in the source. That is not a
        // mismatch.
        if let Some(mark) = &self.mark
            && !fields.is_empty()
            && !fields.contains(&mark.field)
        {
            return Err(no_mark(&mark.field));
        }
        let mut absent = self
            .written
            .iter()
            .filter(|one| !fields.is_empty() && !fields.contains(&one.field));
        let complete = absent.try_for_each(|one| self.allow_missing(one, schema).map(drop));
        // An unknown field often explains a missing one, so its error normally comes first. With
        // `unknown_fields: ignore`, fail now, so that no field is reported as dropped unless the
        // rest fits.
        if self.unknown == Unknown::Ignore {
            complete.clone()?;
        }
        let uses = fields.iter().map(|field| match field {
            _ if self.indexes.get(field) == Some(&self.written.len()) => Ok(CsvFieldUse::Ignore),
            _ if self.indexes.contains_key(field) => Ok(CsvFieldUse::Write),
            _ if field.is_empty() && self.unknown == Unknown::Reject => {
                Ok(CsvFieldUse::ExpectEmpty)
            }
            _ => self.allow_unknown(field).map(|()| CsvFieldUse::Ignore),
        });
        let uses = uses.collect::<Result<_, _>>()?;
        complete.map(|()| uses)
    }

    /// Handles a field without a column: fails with the reason for a rejection, or logs once that
    /// the field is dropped, as `unknown_fields` says.
    pub(crate) fn allow_unknown(&self, field: &str) -> Result<(), String> {
        if self.omitted.iter().any(|omitted| omitted == field) {
            return Ok(());
        }
        let mut seen = self.unknown_fields.borrow_mut();
        if seen.len() < MAX_UNKNOWN_FIELDS && !seen.contains(field) {
            seen.insert(field.to_owned());
        }
        if self.unknown == Unknown::Reject {
            return Err(format!(
                "the field {field:?} {NO_COLUMN}; {}, or set `unknown_fields: ignore` to drop it",
                self.advice(field)
            ));
        }
        warn_of_dropped(field, || self.advice(field));
        Ok(())
    }

    fn similar(&self, field: &str) -> Option<&Written<T>> {
        let field = bare(field);
        self.written.iter().find(|one| bare(&one.field) == field)
    }

    fn advice(&self, field: &str) -> String {
        match (self.unwritten.get(field), self.similar(field)) {
            (Some(why), _) => why.clone(),
            (_, Some(Written { column, .. }))
                if matches!(self.origin, ColumnOrigin::Config | ColumnOrigin::Format) =>
            {
                format!("to write it, rename the column {column:?} to the field's name")
            }
            _ if self.origin == ColumnOrigin::Format => "to write it, add its column to the table \
                                                         or to `columns`, or set `add_columns: \
                                                         true` for records with types"
                .into(),
            _ if self.origin == ColumnOrigin::Config => {
                "to write it, add it to `columns`, or to `types` if the sink has none".into()
            }
            (_, Some(Written { column, .. })) => {
                let field = if field
                    .chars()
                    .all(|letter| letter.is_alphanumeric() || letter == '_')
                {
                    field
                } else {
                    &format!("{field:?}")
                };
                if self.origin == ColumnOrigin::ByName {
                    format!("set `renamed: {{ {field}: {column} }}` to write it")
                } else {
                    format!("set `columns: {{ {column}: {field} }}` to write it")
                }
            }
            _ if self.origin == ColumnOrigin::ByName => {
                let columns = Vec::from_iter(self.columns().map(String::as_str)).join(", ");
                format!(
                    "to write it, add a column, or map it in `renamed` to one of {columns:.300}"
                )
            }
            _ => "to write it, add a column or map it in `columns`".into(),
        }
    }

    /// Returns what a column gets whose field is missing, or the reason for rejecting the
    /// record.
    pub(crate) fn allow_missing(
        &self,
        Written {
            field,
            part,
            has_default,
            ..
        }: &Written<T>,
        schema: Option<&Schema>,
    ) -> Result<Filling, String> {
        let typed = schema.and_then(|schema| schema.get(field));
        // A schema whose key lacks this field was written before the column became part of the key.
        let has_other_key = || {
            typed.is_none()
                && schema.is_some_and(|schema| schema.columns().iter().any(|field| field.key))
        };
        let takes_default = self.missing_in_schema.is_some() || self.origin == ColumnOrigin::ByName;
        if *part == Part::Key && *has_default && takes_default && has_other_key() {
            return Ok(Filling::DefaultOrStored);
        }
        if self.takes_changes {
            part.allow_none(field)?;
        }
        let policy = match self.missing_in_schema {
            Some(policy) if *part != Part::Value || typed.is_some() => policy,
            _ => self.missing,
        };
        match policy {
            Missing::SetNull => Ok(Filling::Null),
            Missing::Default => Ok(Filling::DefaultOrStored),
            Missing::Reject
                if self.allows_optional
                    && *part == Part::Value
                    && typed.is_some_and(|field| field.kind.is_some() && !field.required) =>
            {
                Ok(if *has_default {
                    Filling::Default
                } else {
                    Filling::Null
                })
            }
            Missing::Reject
                if self.allows_older
                    && *part == Part::Value
                    && !has_default
                    && typed.is_none()
                    && schema.is_some_and(Schema::has_values) =>
            {
                if is_first_mention(field) {
                    weir_contract::warn!(
                        "the schema of some records lacks {field:?}, so they write NULL there; to \
                         keep stored values, set `missing_fields: default`"
                    );
                }
                Ok(Filling::Null)
            }
            Missing::Reject
                if matches!(self.origin, ColumnOrigin::Config | ColumnOrigin::Format) =>
            {
                Err(format!(
                    "the field {field:?} is missing; to write null instead, remove \
                     `missing_fields: reject`"
                ))
            }
            Missing::Reject => Err(format!(
                "the field {field:?} is missing; set `missing_fields` to `set_null` or `default`. \
                 If no record will ever have the field, put its column in `omit` instead"
            )),
        }
    }
}

/// Logs that `unknown_fields: ignore` drops a field. `advice` tells the user how to write it. An
/// instance logs each field once, and at most 20 fields.
pub fn warn_of_dropped(field: &str, advice: impl FnOnce() -> String) {
    let shown = field.split_at(field.floor_char_boundary(MAX_NAME_BYTES)).0;
    if is_first_mention(shown) {
        weir_contract::info!(
            "the field {shown:?} is dropped, because it has no column that the sink writes; {}",
            advice()
        );
    }
}

fn is_first_mention(field: &str) -> bool {
    WARNED_FIELDS.with_borrow_mut(|named| {
        named.len() < MAX_WARNED_FIELDS && !named.contains(field) && named.insert(field.into())
    })
}

/// Returns the message for a CSV header that does not fit the table, with the likely cause.
fn header_mismatch(header: &[String], why: &str, has_other_spelling: bool) -> String {
    let advice = match header {
        _ if header.iter().any(|name| name.contains([';', '\t', '|'])) => {
            "If the fields are not separated by commas, set the source's `separator`"
        }
        _ if header.iter().any(|name| has_indent(name)) => {
            "The header has spaces after its separators, and text values would keep such spaces. \
             To accept that, list the fields in the source's `columns`; a `map` step can then trim \
             them"
        }
        _ if has_other_spelling => "To rename all fields, set the source's `columns`",
        _ => {
            "If the first row is a title, set the source's `skip_lines`; if it is a record, give \
             the source `header: false` and `columns`"
        }
    };
    format!(
        "the CSV header {:?} does not match the columns: {why}. {advice}",
        header.join(",")
    )
}
