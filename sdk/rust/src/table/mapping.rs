//! Decides which columns are written, and from which fields. Only the table, the config and the CSV
//! header count, so a record gives the same row in any batch.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use weir_formats::json::Layout;
use weir_formats::short::Interner;

use super::changes::{Deletes, Part, no_mark};
use super::names::{bare, has_indent, respell};
use super::rules::Rules;
use super::{Column, Fill, Keys, Missing, Unknown, Value, flat};
use crate::error::refused;
use crate::schema::Schema;
use crate::{Error, Format, Input};

/// How many dropped fields an instance names, and how much of each name.
const MAX_NAMED: usize = 20;
const MAX_NAME_BYTES: usize = 100;
/// Part of the reason for rejecting a record with an unknown field.
pub const NO_COLUMN: &str = "has no written column";
const OTHER_CASE: &str = "differs from its column only in case or spacing";

thread_local! {
    /// The dropped fields that this instance has named. A mapping lasts only for one transaction.
    static NAMED: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
}

/// The written columns of a table, and their fields. `T` is the dialect's type.
pub struct Mapping<T> {
    /// In the order of a row's values. For CSV, that is the order of the header.
    pub written: Vec<Written<T>>,
    /// Columns that are neither written nor generated.
    pub defaulted: Vec<String>,
    /// In an upsert: `key`, or else the primary key.
    pub key: Vec<String>,
    /// With `deleted`: what a delete does.
    pub deletes: Option<Deletes>,
    /// With `deleted`: the mark's field. For hard deletes, its place is just behind the written columns.
    pub(super) mark: Option<Mark>,
    /// Whether the config has `deleted` or `version`.
    pub(super) takes_changes: bool,
    /// Each field's index in `written`.
    pub(super) places: BTreeMap<String, usize>,
    /// For the fast path of JSON.
    pub(super) flat: [Layout; 2],
    /// The same as `places`, for the written fields.
    pub(super) names: Interner,
    /// For CSV only.
    pub(super) header: Option<Vec<Use>>,
    /// For the field of each column that is not written: why, and how to write it.
    unwritten: BTreeMap<String, String>,
    missing: Missing,
    unknown: Unknown,
    origin: Origin,
    /// With `create` or `add_columns`: the fields in `omit`.
    omitted: Vec<String>,
    /// With `add_columns`: what happens if a field is missing although the record's schema has it.
    missing_in_schema: Option<Missing>,
}

/// Where the columns come from. The remedies in messages depend on it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// From a database. The key `columns` maps fields to them.
    Catalogue,
    /// From the key `columns`.
    Config,
    /// From a table format.
    Format,
    /// From a database, into which the sink adds them.
    Schema,
}

/// A column that the sink writes.
pub struct Written<T> {
    /// Its name.
    pub column: String,
    /// Its type.
    pub kind: T,
    /// Its meaning in a change.
    pub part: Part,
    pub(super) field: String,
}

/// The field that marks a delete.
pub(super) struct Mark {
    pub(super) field: String,
    /// Its index among the fields of a CSV row, or else its entry in `places`.
    pub(super) index: usize,
}

/// What happens to a field of a CSV row.
pub(super) enum Use {
    Write,
    Ignore,
    /// Spreadsheets leave columns without a name. They may be dropped while they are empty.
    ExpectEmpty,
}

impl<T> Mapping<T> {
    /// `type_of` is asked only about written columns, and may refuse one. `relation` names the table in
    /// messages.
    pub fn new<K>(
        columns: Vec<Column<K>>,
        type_of: impl Fn(&Column<K>) -> Result<T, Error>,
        keys: &Keys,
        relation: &str,
        input: &Input,
    ) -> Result<Self, Error> {
        Self::of(Origin::Catalogue, columns, type_of, keys, relation, input)
    }

    /// The same for a sink with `create` and `add_columns`.
    pub fn with_ddl<K>(
        ddl: super::ddl::Keys,
        columns: Vec<Column<K>>,
        type_of: impl Fn(&Column<K>) -> Result<T, Error>,
        keys: &Keys,
        relation: &str,
        input: &Input,
    ) -> Result<Self, Error> {
        let origin = if ddl.are_set() { Origin::Schema } else { Origin::Catalogue };
        Ok(Self { missing_in_schema: ddl.missing, ..Self::of(origin, columns, type_of, keys, relation, input)? })
    }

    pub(super) fn of<K>(
        origin: Origin,
        columns: Vec<Column<K>>,
        type_of: impl Fn(&Column<K>) -> Result<T, Error>,
        keys: &Keys,
        relation: &str,
        input: &Input,
    ) -> Result<Self, Error> {
        let header = match input.format {
            Format::Json => None,
            Format::Csv if input.columns.is_empty() => return Err(refused("the CSV columns have no names; set `columns` at the source")),
            Format::Csv => Some(&input.columns),
            Format::Lines | Format::Opaque => return Err(refused("the sink needs fields; set the source's `format` to `json` or `csv`")),
        };
        let fields: Vec<_> = columns.iter().map(|column| keys.columns.get(&column.name).unwrap_or(&column.name).clone()).collect();
        let config = &Rules::new(keys, relation, &columns, &fields, origin == Origin::Schema)?;
        let with = |fields| Self::with_fields(origin, &columns, fields, &type_of, config, header);
        // A header that fits as it is keeps its meaning, even if `unknown_fields` drops a similar field.
        with(fields.clone()).or_else(|error| header.map_or(Err(error), |header| with(respell(&fields, header))))
    }

    /// `fields` has the field of each column.
    fn with_fields<K>(
        origin: Origin,
        columns: &[Column<K>],
        fields: Vec<String>,
        type_of: impl Fn(&Column<K>) -> Result<T, Error>,
        config: &Rules<'_>,
        header: Option<&Vec<String>>,
    ) -> Result<Self, Error> {
        let (mut written, mut defaulted, mut unwritten) = (Vec::new(), Vec::new(), BTreeMap::new());
        for (column, field) in columns.iter().zip(fields) {
            if config.is_written(column, header.is_none_or(|header| header.contains(&field)))? {
                written.push(Written { kind: type_of(column)?, column: column.name.clone(), part: config.part(&column.name), field });
            } else {
                unwritten.insert(field, why_unwritten(column, config.keys));
                defaulted.extend((column.fill != Fill::Generated).then(|| column.name.clone()));
            }
        }
        written.sort_by_cached_key(|one| header.and_then(|all| all.iter().position(|field| *field == one.field)).unwrap_or(usize::MAX));
        let mut places = BTreeMap::new();
        for (place, Written { field, .. }) in written.iter().enumerate() {
            if places.insert(field.clone(), place).is_some() {
                return Err(refused(format!("the field {field:?} would fill two columns; put one of them in `omit`")));
            }
        }
        if written.is_empty() {
            return Err(refused(format!("no column of {} would be written; name one in `columns`", config.relation)));
        }
        let Keys { deleted, version, missing_fields: missing, unknown_fields: unknown, .. } = config.keys;
        let mark = deleted.field().map(|name| {
            let field = written.iter().find(|one| one.part == Part::Mark).map_or(name, |one| &one.field).to_owned();
            let place = *places.entry(field.clone()).or_insert(written.len());
            Mark { index: header.and_then(|all| all.iter().position(|one| *one == field)).unwrap_or(place), field }
        });
        let (key, deletes, takes_changes) = (config.key.clone(), config.deletes.clone(), mark.is_some() || version.is_some());
        let (missing, unknown, flat) = (*missing, *unknown, flat::layouts(&written));
        let mut names = Interner::default();
        written.iter().for_each(|one| _ = names.add(one.field.as_bytes()));
        let mut mapping = Self {
            names,
            written,
            defaulted,
            key,
            deletes,
            mark,
            takes_changes,
            places,
            flat,
            unwritten,
            header: None,
            missing,
            unknown,
            origin,
            omitted: if origin == Origin::Schema { config.keys.omit.clone() } else { Vec::new() },
            missing_in_schema: None,
        };
        let fit = |header: &Vec<String>| {
            mapping.reads_any(header).and_then(|()| mapping.uses(header)).map_err(|why| refused(misfit(header, &why)))
        };
        mapping.header = header.map(fit).transpose()?;
        Ok(mapping)
    }

    /// The names of the written columns.
    pub fn columns(&self) -> impl Iterator<Item = &String> {
        self.written.iter().map(|one| &one.column)
    }

    /// Warns if records with these fields do not fit. A probe gets the fields of the first records.
    pub fn warn_of_misfit(&self, fields: &[String]) {
        if let Err(why) = self.uses(fields) {
            crate::warn!("some of the first records would be rejected: {why}");
        } else if let Err(why) = self.reads_any(fields) {
            crate::warn!("the first records would become rows of only NULL: {why}");
        }
    }

    /// Fails if none of these fields is written. With `unknown_fields: ignore` and
    /// `missing_fields: set_null`, they would become rows of only NULL.
    fn reads_any(&self, fields: &[String]) -> Result<(), String> {
        if fields.is_empty() || fields.iter().any(|field| self.places.contains_key(field)) {
            return Ok(());
        }
        if let Some(field) = fields.iter().find(|field| self.similar(field).is_some()) {
            return Err(format!("the field {field:?} {OTHER_CASE}; {}", self.advice(field)));
        }
        let wanted: Vec<_> = self.written.iter().map(|one| one.field.as_str()).collect();
        Err(format!("the record has none of the fields that the table takes: {}", wanted.join(", ")))
    }

    /// Fails if a record with these fields does not fit.
    fn uses(&self, fields: &[String]) -> Result<Vec<Use>, String> {
        // A probe gets no JSON keys from an empty source.
        if let Some(mark) = self.mark.as_ref().filter(|mark| !fields.is_empty() && !fields.contains(&mark.field)) {
            return Err(no_mark(&mark.field));
        }
        let mut absent = self.written.iter().filter(|one| !fields.is_empty() && !fields.contains(&one.field));
        let complete = absent.try_for_each(|one| self.allow_missing(one, None).map(drop));
        // An unknown field explains a missing one. But no field is named as dropped unless the rest fits.
        if self.unknown == Unknown::Ignore {
            complete.clone()?;
        }
        let uses = fields.iter().map(|field| match field {
            _ if self.places.get(field) == Some(&self.written.len()) => Ok(Use::Ignore),
            _ if self.places.contains_key(field) => Ok(Use::Write),
            _ if field.is_empty() && self.unknown == Unknown::Reject => Ok(Use::ExpectEmpty),
            _ => self.allow_unknown(field).map(|()| Use::Ignore),
        });
        let uses = uses.collect::<Result<_, _>>()?;
        complete.map(|()| uses)
    }

    /// Fails, or names the dropped field once.
    pub(super) fn allow_unknown(&self, field: &str) -> Result<(), String> {
        if self.omitted.iter().any(|omitted| omitted == field) {
            return Ok(());
        }
        if self.unknown == Unknown::Reject {
            return Err(format!("the field {field:?} {NO_COLUMN}; {}, or set `unknown_fields: ignore` to drop it", self.advice(field)));
        }
        let shown = field.split_at(field.floor_char_boundary(MAX_NAME_BYTES)).0;
        if NAMED.with_borrow_mut(|named| named.len() < MAX_NAMED && !named.contains(shown) && named.insert(shown.into())) {
            crate::warn!("the field {shown:?} is dropped, because it has no written column; {}", self.advice(field));
        }
        Ok(())
    }

    fn similar(&self, field: &str) -> Option<&Written<T>> {
        let field = bare(field);
        self.written.iter().find(|one| bare(&one.field) == field)
    }

    fn advice(&self, field: &str) -> String {
        match (self.unwritten.get(field), self.similar(field)) {
            (Some(why), _) => why.clone(),
            (_, Some(Written { column, .. })) if matches!(self.origin, Origin::Config | Origin::Format) => {
                format!("to write it, give the column {column:?} its name")
            }
            _ if self.origin == Origin::Format => {
                "to write it, add its column to the table or to `columns`, or set `add_columns: true` for records with types".into()
            }
            _ if self.origin == Origin::Config => "to write it, add it to `columns`, or to `types` if the sink has none".into(),
            (_, Some(Written { column, .. })) => {
                let field =
                    if field.chars().all(|letter| letter.is_alphanumeric() || letter == '_') { field } else { &format!("{field:?}") };
                format!("set `columns: {{ {column}: {field} }}` to write it")
            }
            _ => "to write it, add a column or map it in `columns`".into(),
        }
    }

    /// The value of a column whose field is missing.
    pub(super) fn allow_missing(
        &self,
        Written { field, part, .. }: &Written<T>,
        schema: Option<&Schema>,
    ) -> Result<Value<'static>, String> {
        if self.takes_changes {
            part.allow_none(field)?;
        }
        let is_due = |_: &Missing| *part != Part::Value || schema.is_some_and(|schema| schema.get(field).is_some());
        match self.missing_in_schema.filter(is_due).unwrap_or(self.missing) {
            Missing::SetNull => Ok(Value::Null),
            Missing::Default => Ok(Value::Default),
            Missing::Reject if matches!(self.origin, Origin::Config | Origin::Format) => {
                Err(format!("the field {field:?} is missing; to write null instead, remove `missing_fields: reject`"))
            }
            Missing::Reject => {
                Err(format!("the field {field:?} is missing; put its column in `omit`, or set `missing_fields` to `default` or `set_null`"))
            }
        }
    }
}

fn why_unwritten<K>(Column { name, fill, .. }: &Column<K>, config: &Keys) -> String {
    match fill {
        Fill::Generated => "its column is generated".into(),
        Fill::Sequence if !config.omit.contains(name) => format!(
            "its column is serial or an identity, so the rows get new numbers; to keep the given ones, set `columns: {{ {name}: {name} }}`"
        ),
        Fill::Null | Fill::Default | Fill::Sequence => "to write it, remove its column from `omit`".into(),
    }
}

/// The message for a CSV header that does not fit the table. It names the likely cause.
fn misfit(header: &[String], why: &str) -> String {
    let advice = match header {
        _ if header.iter().any(|name| name.contains([';', '\t', '|'])) => {
            "If the fields are not separated by commas, set the source's `separator`"
        }
        _ if header.iter().any(|name| has_indent(name)) => {
            "The header has spaces after its separators, and text would keep them. To accept that, name the fields in the source's \
             `columns`; a `map` step can then trim them"
        }
        _ if why.contains(OTHER_CASE) => "To rename all fields, set the source's `columns`",
        _ => "If the first row is a title, set the source's `skip_lines`; if it is a record, give the source `header: false` and `columns`",
    };
    format!("the CSV header {:?} does not fit: {why}. {advice}", header.join(","))
}
