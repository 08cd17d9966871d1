//! Decides which columns are written, and from which fields. The decision depends only on the
//! table, the configuration and the CSV header, so a record gives the same row in any batch.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use weir_formats::json::Layout;
use weir_formats::short::Interner;

use super::changes::{Deletes, Part, no_mark};
use super::names::{Matcher, bare, has_indent};
use super::rules::ResolvedKeys;
use super::{Column, Fill, Keys, Missing, Unknown, Value, in_order};
use crate::error::refused;
use crate::schema::Schema;
use crate::{Error, Format, Input};

/// The most fields that one instance warns about.
const MAX_WARNED_FIELDS: usize = 20;
/// The most bytes of a dropped field's name that a warning shows.
const MAX_NAME_BYTES: usize = 100;
/// A phrase that occurs in the reason whenever a record is rejected for an unknown field.
pub const NO_COLUMN: &str = "has no written column";
const OTHER_CASE: &str = "differs from its column only in case or spacing";

thread_local! {
    /// The fields that this instance has warned about. The set is not part of a mapping, because a
    /// mapping lasts only for one transaction.
    static WARNED_FIELDS: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
}

/// The columns of a table that a sink writes, and the field that fills each. `T` is the [dialect's
/// type](super::Dialect::Type) of a column.
pub struct Mapping<T> {
    /// The written columns, in the order of a row's values. For CSV, that is the order of the
    /// header.
    pub written: Vec<Written<T>>,
    /// The columns that get their defaults, because they are neither written nor generated.
    pub defaulted: Vec<String>,
    /// The key columns of an upsert: the configured `key`, or else the table's primary key.
    pub key: Vec<String>,
    /// What a delete does to its row, if the configuration has `deleted`.
    pub deletes: Option<Deletes>,
    /// The field that marks a delete, if the configuration has `deleted`. With hard deletes it has
    /// no column, and its index is `written.len()`.
    pub(super) mark: Option<DeleteMarker>,
    /// Whether the config has `deleted` or `version`.
    pub(super) takes_changes: bool,
    /// Maps each field's name to its index in `written`.
    pub(super) indexes: BTreeMap<String, usize>,
    /// The record layouts that the JSON fast path in `in_order` accepts.
    pub(super) layouts: [Layout; 2],
    /// A faster lookup from the name of a written field to its index, for the path in `shuffled`.
    pub(super) names: Interner,
    /// What to do with each field of a CSV row. `None` for JSON.
    pub(super) header: Option<Vec<CsvFieldUse>>,
    /// Maps the field of each unwritten column to advice that says why it is not written, and how
    /// to write it.
    unwritten: BTreeMap<String, String>,
    missing: Missing,
    unknown: Unknown,
    origin: ColumnOrigin,
    /// The fields in `omit`, which are dropped silently. Empty without `create` or `add_columns`.
    omitted: Vec<String>,
    /// With `add_columns`, what happens if a record lacks a field that its schema has.
    missing_in_schema: Option<Missing>,
    /// Whether a field may be missing if its type is not required.
    allows_optional: bool,
    /// Whether a record may lack a field because its schema is older than the column. This needs
    /// `create`.
    allows_older: bool,
    /// Finds a written column for a field with a similar name, or with its name before a rename.
    matcher: Matcher,
    /// The names in the setup's CSV header.
    pub(super) first_header: Vec<String>,
}

/// Where a mapping's columns come from. The advice in error messages depends on this.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ColumnOrigin {
    /// The columns come from a database's catalog, and the key `columns` maps fields to them.
    Catalog,
    /// The configuration declares the columns in the key `columns`.
    Config,
    /// The columns come from a table format, such as Iceberg.
    Format,
    /// The columns come from a database table that the sink creates or extends from the records'
    /// schema.
    Schema,
}

/// A column that the sink writes.
pub struct Written<T> {
    /// The column's name, without quotes.
    pub column: String,
    /// The column's type in the sink's dialect.
    pub kind: T,
    /// The column's role in a change: key, version, delete marker or plain value.
    pub part: Part,
    pub(super) field: String,
    has_default: bool,
}

/// The field that marks a delete.
pub(super) struct DeleteMarker {
    pub(super) field: String,
    /// The marker's position in a CSV row, or for JSON its index in [`Mapping::indexes`].
    pub(super) index: usize,
}

/// What the converter does with one field of a CSV row.
pub(super) enum CsvFieldUse {
    Write,
    Ignore,
    /// The field has no name, as in some spreadsheet exports. It is dropped if it is empty, and
    /// otherwise the record is rejected.
    ExpectEmpty,
}

impl<T> Mapping<T> {
    /// Maps the fields of `input` to a table's `columns`, and checks `keys` against the table.
    ///
    /// `type_of` converts a column's type for the dialect. It is called only for written columns,
    /// and may refuse one. `relation` names the table in messages.
    pub fn new<K>(
        columns: Vec<Column<K>>,
        type_of: impl Fn(&Column<K>) -> Result<T, Error>,
        keys: &Keys,
        relation: &str,
        input: &Input,
    ) -> Result<Self, Error> {
        Self::with_ddl(Default::default(), columns, type_of, keys, relation, input)
    }

    /// Like [`Mapping::new`], for a sink that has the keys `create` and `add_columns`.
    pub fn with_ddl<K>(
        ddl: super::ddl::Keys,
        columns: Vec<Column<K>>,
        type_of: impl Fn(&Column<K>) -> Result<T, Error>,
        keys: &Keys,
        relation: &str,
        input: &Input,
    ) -> Result<Self, Error> {
        Self::with_model(
            ddl,
            &Default::default(),
            columns,
            type_of,
            keys,
            relation,
            input,
        )
    }

    /// Like [`Mapping::with_ddl`], for a sink with a [`Keeper`](super::model::Keeper). This also
    /// applies the key `renamed`, and the model's rules for missing fields.
    pub fn with_model<K>(
        ddl: super::ddl::Keys,
        model: &super::model::Keys,
        columns: Vec<Column<K>>,
        type_of: impl Fn(&Column<K>) -> Result<T, Error>,
        keys: &Keys,
        relation: &str,
        input: &Input,
    ) -> Result<Self, Error> {
        let origin = if ddl.are_set() {
            ColumnOrigin::Schema
        } else {
            ColumnOrigin::Catalog
        };
        let mapping = Self::of(
            origin,
            &model.renamed,
            columns,
            type_of,
            keys,
            relation,
            input,
        )?;
        Ok(Self {
            missing_in_schema: ddl.missing,
            allows_optional: model.allows_optional,
            allows_older: model.allows_older && ddl.create,
            ..mapping
        })
    }

    pub(super) fn of<K>(
        origin: ColumnOrigin,
        renamed: &BTreeMap<String, String>,
        columns: Vec<Column<K>>,
        type_of: impl Fn(&Column<K>) -> Result<T, Error>,
        keys: &Keys,
        relation: &str,
        input: &Input,
    ) -> Result<Self, Error> {
        let header = match input.format {
            Format::Json => None,
            Format::Csv if input.columns.is_empty() => {
                return Err(refused(
                    "the CSV columns have no names; set `columns` at the source",
                ));
            }
            Format::Csv => Some(&input.columns),
            Format::Lines | Format::Opaque => {
                return Err(refused(
                    "the sink needs fields; set the source's `format` to `json` or `csv`",
                ));
            }
        };
        let fields: Vec<_> = columns
            .iter()
            .map(|column| {
                keys.columns
                    .get(&column.name)
                    .unwrap_or(&column.name)
                    .clone()
            })
            .collect();
        let config = &ResolvedKeys::new(
            keys,
            relation,
            &columns,
            &fields,
            origin == ColumnOrigin::Schema,
        )?;
        let with = |fields| Self::with_fields(origin, &columns, fields, &type_of, config, header);
        let respelled = |header: &[String]| {
            Matcher::new(fields.iter().map(String::as_str))
                .with_renamed(renamed)
                .respell(&fields, header)
        };
        let mut mapping = match header {
            Some(header) if header.iter().any(|field| renamed.contains_key(field)) => {
                with(respelled(header))
            }
            // Try the header's exact names first. A header that fits as it is keeps its meaning,
            // even if `unknown_fields` then drops a field with a similar name.
            Some(header) => with(fields.clone()).or_else(|_| with(respelled(header))),
            None => with(fields.clone()),
        }?;
        let names = mapping.written.iter().map(|one| {
            keys.columns
                .get(&one.column)
                .unwrap_or(&one.column)
                .as_str()
        });
        mapping.matcher = Matcher::new(names).with_renamed(renamed);
        Ok(mapping)
    }

    /// Builds the mapping in which each column is filled by the field at the same index of
    /// `fields`.
    fn with_fields<K>(
        origin: ColumnOrigin,
        columns: &[Column<K>],
        fields: Vec<String>,
        type_of: impl Fn(&Column<K>) -> Result<T, Error>,
        config: &ResolvedKeys<'_>,
        header: Option<&Vec<String>>,
    ) -> Result<Self, Error> {
        let mut written = Vec::new();
        let mut defaulted = Vec::new();
        let mut unwritten = BTreeMap::new();
        for (column, field) in columns.iter().zip(fields) {
            if config.is_written(column, header.is_none_or(|header| header.contains(&field)))? {
                written.push(Written {
                    kind: type_of(column)?,
                    column: column.name.clone(),
                    part: config.part(&column.name),
                    field,
                    has_default: column.fill == Fill::Default,
                });
            } else {
                unwritten.insert(field, why_unwritten(column, config.keys));
                if column.fill != Fill::Generated {
                    defaulted.push(column.name.clone());
                }
            }
        }
        written.sort_by_cached_key(|one| {
            header
                .and_then(|all| all.iter().position(|field| *field == one.field))
                .unwrap_or(usize::MAX)
        });
        let mut indexes = BTreeMap::new();
        for (column_index, Written { field, .. }) in written.iter().enumerate() {
            if indexes.insert(field.clone(), column_index).is_some() {
                return Err(refused(format!(
                    "the field {field:?} would fill two columns; put one of them in `omit`"
                )));
            }
        }
        if written.is_empty() {
            return Err(refused(format!(
                "no column of {} would be written; name one in `columns`",
                config.relation
            )));
        }
        let Keys {
            deleted,
            version,
            missing_fields: missing,
            unknown_fields: unknown,
            ..
        } = config.keys;
        let mark = deleted.field().map(|name| {
            let field = written
                .iter()
                .find(|one| one.part == Part::Mark)
                .map_or(name, |one| &one.field)
                .to_owned();
            let column_index = *indexes.entry(field.clone()).or_insert(written.len());
            DeleteMarker {
                index: header
                    .and_then(|all| all.iter().position(|one| *one == field))
                    .unwrap_or(column_index),
                field,
            }
        });
        let key = config.key.clone();
        let deletes = config.deletes.clone();
        let takes_changes = mark.is_some() || version.is_some();
        let missing = *missing;
        let unknown = *unknown;
        let layouts = in_order::layouts(&written);
        let mut names = Interner::default();
        for one in &written {
            _ = names.add(one.field.as_bytes());
        }
        let mut mapping = Self {
            names,
            written,
            defaulted,
            key,
            deletes,
            mark,
            takes_changes,
            indexes,
            layouts,
            unwritten,
            header: None,
            missing,
            unknown,
            origin,
            omitted: if origin == ColumnOrigin::Schema {
                config.keys.omit.clone()
            } else {
                Vec::new()
            },
            missing_in_schema: None,
            allows_optional: false,
            allows_older: false,
            matcher: Matcher::default(),
            first_header: header.cloned().unwrap_or_default(),
        };
        mapping.header = header
            .map(|header| mapping.plan_header(header, header, None))
            .transpose()?;
        Ok(mapping)
    }

    /// Decides what to do with each field of a CSV header, or fails if the header does not fit the
    /// table. `fields` is `header` with each name spelled as the mapping knows it.
    fn plan_header(
        &self,
        header: &[String],
        fields: &[String],
        schema: Option<&Schema>,
    ) -> Result<Vec<CsvFieldUse>, Error> {
        self.check_any_written(fields)
            .and_then(|()| self.plan_fields(fields, schema))
            .map_err(|why| refused(header_mismatch(header, &why)))
    }

    /// Matches a CSV header that differs from the first header. Returns, for each of its fields,
    /// what to do with it and the index of its column.
    pub(super) fn match_header(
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
    pub(super) fn find_other_column(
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

    /// The names of the written columns.
    pub fn columns(&self) -> impl Iterator<Item = &String> {
        self.written.iter().map(|one| &one.column)
    }

    /// Warns if records with these fields would be rejected, or would become rows of only NULL. A
    /// probe calls this with the fields of the source's first records.
    pub fn warn_of_misfit(&self, fields: &[String]) {
        let schema = crate::schema::expected();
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
            crate::warn!("some of the first records would be rejected: {why}");
        } else if let Err(why) = self.check_any_written(fields) {
            crate::warn!("the first records would become rows of only NULL: {why}");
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
                "the field {field:?} {OTHER_CASE}; {}",
                self.advice(field)
            ));
        }
        let wanted: Vec<_> = self.written.iter().map(|one| one.field.as_str()).collect();
        Err(format!(
            "the record has none of the fields that the table takes: {}",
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

    /// Handles a field without a column: fails with the reason for a rejection, or warns once that
    /// the field is dropped, as `unknown_fields` says.
    pub(super) fn allow_unknown(&self, field: &str) -> Result<(), String> {
        if self.omitted.iter().any(|omitted| omitted == field) {
            return Ok(());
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
                format!("to write it, give the column {column:?} its name")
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
                format!("set `columns: {{ {column}: {field} }}` to write it")
            }
            _ => "to write it, add a column or map it in `columns`".into(),
        }
    }

    /// Returns the value for a column whose field is missing, or the reason for rejecting the
    /// record.
    pub(super) fn allow_missing(
        &self,
        Written {
            field,
            part,
            has_default,
            ..
        }: &Written<T>,
        schema: Option<&Schema>,
    ) -> Result<Value<'static>, String> {
        let typed = schema.and_then(|schema| schema.get(field));
        // A schema whose key lacks this field was written before the column became part of the key.
        let has_other_key = || {
            typed.is_none()
                && schema.is_some_and(|schema| schema.columns().iter().any(|field| field.key))
        };
        if *part == Part::Key && *has_default && self.missing_in_schema.is_some() && has_other_key()
        {
            return Ok(Value::Default);
        }
        if self.takes_changes {
            part.allow_none(field)?;
        }
        let policy = match self.missing_in_schema {
            Some(policy) if *part != Part::Value || typed.is_some() => policy,
            _ => self.missing,
        };
        match policy {
            Missing::SetNull => Ok(Value::Null),
            Missing::Default => Ok(Value::Default),
            Missing::Reject
                if self.allows_optional
                    && *part == Part::Value
                    && typed.is_some_and(|field| field.kind.is_some() && !field.required) =>
            {
                Ok(Value::Null)
            }
            Missing::Reject
                if self.allows_older
                    && *part == Part::Value
                    && !has_default
                    && typed.is_none()
                    && schema.is_some_and(Schema::has_values) =>
            {
                if is_first_mention(field) {
                    crate::warn!(
                        "the schema of some records lacks {field:?}, so they write NULL there; to \
                         keep stored values, set `missing_fields: default`"
                    );
                }
                Ok(Value::Null)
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
                "the field {field:?} is missing; put its column in `omit`, or set \
                 `missing_fields` to `default` or `set_null`"
            )),
        }
    }
}

/// Warns that `unknown_fields: ignore` drops a field. `advice` tells the user how to write it. An
/// instance warns once for each field, and for at most 20 fields.
pub fn warn_of_dropped(field: &str, advice: impl FnOnce() -> String) {
    let shown = field.split_at(field.floor_char_boundary(MAX_NAME_BYTES)).0;
    if is_first_mention(shown) {
        crate::warn!(
            "the field {shown:?} is dropped, because it has no written column; {}",
            advice()
        );
    }
}

fn is_first_mention(field: &str) -> bool {
    WARNED_FIELDS.with_borrow_mut(|named| {
        named.len() < MAX_WARNED_FIELDS && !named.contains(field) && named.insert(field.into())
    })
}

fn why_unwritten<K>(Column { name, fill, .. }: &Column<K>, config: &Keys) -> String {
    match fill {
        Fill::Generated => "its column is generated".into(),
        Fill::Sequence if !config.omit.contains(name) => format!(
            "its column is serial or an identity, so the rows get new numbers; to keep the given \
             ones, set `columns: {{ {name}: {name} }}`"
        ),
        Fill::Default if !config.omit.contains(name) => {
            format!(
                "the first file lacks it; to write it, set `columns: {{ {name}: {name} }}` and \
                 `missing_fields: default`"
            )
        }
        Fill::Null | Fill::Default | Fill::Sequence => {
            "to write it, remove its column from `omit`".into()
        }
    }
}

/// Returns the message for a CSV header that does not fit the table, with the likely cause.
fn header_mismatch(header: &[String], why: &str) -> String {
    let advice = match header {
        _ if header.iter().any(|name| name.contains([';', '\t', '|'])) => {
            "If the fields are not separated by commas, set the source's `separator`"
        }
        _ if header.iter().any(|name| has_indent(name)) => {
            "The header has spaces after its separators, and text would keep them. To accept that, \
             name the fields in the source's `columns`; a `map` step can then trim them"
        }
        _ if why.contains(OTHER_CASE) => "To rename all fields, set the source's `columns`",
        _ => {
            "If the first row is a title, set the source's `skip_lines`; if it is a record, give \
             the source `header: false` and `columns`"
        }
    };
    format!(
        "the CSV header {:?} does not fit: {why}. {advice}",
        header.join(",")
    )
}
