//! Decides which columns are written, and from which fields. Only the table, the config and the CSV
//! header count, so a record gives the same row in any batch.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use weir_formats::json::Layout;
use weir_formats::short::Interner;

use super::changes::{Deletes, Part, no_mark};
use super::names::{Matcher, bare, has_indent};
use super::rules::Rules;
use super::{Column, Fill, Keys, Missing, Unknown, Value, in_order};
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
    /// With `deleted`: the mark's field. For hard deletes, its place is just behind the written
    /// columns.
    pub(super) mark: Option<Mark>,
    /// Whether the config has `deleted` or `version`.
    pub(super) takes_changes: bool,
    /// Each field's index in `written`.
    pub(super) places: BTreeMap<String, usize>,
    /// For the fast path of JSON.
    pub(super) layouts: [Layout; 2],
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
    /// Whether a field may be missing if its type is not required.
    allows_optional: bool,
    /// With `create`: whether records may be older than a column.
    allows_older: bool,
    /// Finds a written column by another name.
    matcher: Matcher,
    /// The names in the setup's CSV header.
    pub(super) first_header: Vec<String>,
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
    has_default: bool,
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
    /// `type_of` is asked only about written columns, and may refuse one. `relation` names the
    /// table in messages.
    pub fn new<K>(
        columns: Vec<Column<K>>,
        type_of: impl Fn(&Column<K>) -> Result<T, Error>,
        keys: &Keys,
        relation: &str,
        input: &Input,
    ) -> Result<Self, Error> {
        Self::with_ddl(Default::default(), columns, type_of, keys, relation, input)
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

    /// The same for a sink with a [`Keeper`](super::model::Keeper).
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
            Origin::Schema
        } else {
            Origin::Catalogue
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
        origin: Origin,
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
        let config = &Rules::new(keys, relation, &columns, &fields, origin == Origin::Schema)?;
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
            // A header that fits as it is keeps its meaning, even if `unknown_fields` drops a
            // similar field.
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
                written.push(Written {
                    kind: type_of(column)?,
                    column: column.name.clone(),
                    part: config.part(&column.name),
                    field,
                    has_default: column.fill == Fill::Default,
                });
            } else {
                unwritten.insert(field, why_unwritten(column, config.keys));
                defaulted.extend((column.fill != Fill::Generated).then(|| column.name.clone()));
            }
        }
        written.sort_by_cached_key(|one| {
            header
                .and_then(|all| all.iter().position(|field| *field == one.field))
                .unwrap_or(usize::MAX)
        });
        let mut places = BTreeMap::new();
        for (place, Written { field, .. }) in written.iter().enumerate() {
            if places.insert(field.clone(), place).is_some() {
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
            let place = *places.entry(field.clone()).or_insert(written.len());
            Mark {
                index: header
                    .and_then(|all| all.iter().position(|one| *one == field))
                    .unwrap_or(place),
                field,
            }
        });
        let (key, deletes, takes_changes) = (
            config.key.clone(),
            config.deletes.clone(),
            mark.is_some() || version.is_some(),
        );
        let (missing, unknown, layouts) = (*missing, *unknown, in_order::layouts(&written));
        let mut names = Interner::default();
        written
            .iter()
            .for_each(|one| _ = names.add(one.field.as_bytes()));
        let mut mapping = Self {
            names,
            written,
            defaulted,
            key,
            deletes,
            mark,
            takes_changes,
            places,
            layouts,
            unwritten,
            header: None,
            missing,
            unknown,
            origin,
            omitted: if origin == Origin::Schema {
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
            .map(|header| mapping.fit(header, header, None))
            .transpose()?;
        Ok(mapping)
    }

    /// `fields` is the header in the spelling of the written fields.
    fn fit(
        &self,
        header: &[String],
        fields: &[String],
        schema: Option<&Schema>,
    ) -> Result<Vec<Use>, Error> {
        self.reads_any(fields)
            .and_then(|()| self.uses(fields, schema))
            .map_err(|why| refused(misfit(header, &why)))
    }

    /// The use and the place of each field under another CSV header than the first.
    pub(super) fn under(
        &self,
        header: &[String],
        schema: Option<&Schema>,
    ) -> Result<Vec<(Use, Option<usize>)>, Error> {
        let fields = self.respelled(header, self.matcher.pair_header(header));
        Ok(self
            .fit(header, &fields, schema)?
            .into_iter()
            .zip(fields.iter().map(|field| self.places.get(field).copied()))
            .collect())
    }

    fn respelled(&self, fields: &[String], places: Vec<Option<usize>>) -> Vec<String> {
        let written = places.into_iter().map(|place| self.written.get(place?));
        fields
            .iter()
            .zip(written)
            .map(|(name, to)| {
                to.filter(|_| !self.is_left_out(name))
                    .map_or(name, |to| &to.field)
                    .clone()
            })
            .collect()
    }

    fn is_left_out(&self, field: &str) -> bool {
        self.unwritten.contains_key(field) || self.omitted.iter().any(|omitted| omitted == field)
    }

    /// The place for a JSON field without a column of its name. A similar name counts in a table
    /// format, and in a schema.
    pub(super) fn other_place(
        &self,
        field: &str,
        schema: Option<&Schema>,
        is_free: impl Fn(usize) -> bool,
    ) -> Option<usize> {
        let may_differ = self.origin == Origin::Format
            || schema.is_some_and(|schema| schema.get(field).is_some());
        if !may_differ && self.matcher.renamed(field).is_none()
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

    /// Warns if records with these fields do not fit. A probe gets the fields of the first records.
    pub fn warn_of_misfit(&self, fields: &[String]) {
        let schema = crate::schema::expected();
        let is_free = |place| {
            self.written
                .get(place)
                .is_some_and(|to: &Written<T>| !fields.contains(&to.field))
        };
        let place = |field: &String| {
            self.other_place(field, Some(&schema), is_free)
                .filter(|_| !self.places.contains_key(field))
        };
        let fields = &self.respelled(fields, fields.iter().map(place).collect());
        if let Err(why) = self.uses(fields, Some(&schema)) {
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

    /// Fails if a record with these fields does not fit.
    fn uses(&self, fields: &[String], schema: Option<&Schema>) -> Result<Vec<Use>, String> {
        // A probe gets no JSON keys from an empty source.
        if let Some(mark) = self
            .mark
            .as_ref()
            .filter(|mark| !fields.is_empty() && !fields.contains(&mark.field))
        {
            return Err(no_mark(&mark.field));
        }
        let mut absent = self
            .written
            .iter()
            .filter(|one| !fields.is_empty() && !fields.contains(&one.field));
        let complete = absent.try_for_each(|one| self.allow_missing(one, schema).map(drop));
        // An unknown field explains a missing one. But no field is named as dropped unless the rest
        // fits.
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
                if matches!(self.origin, Origin::Config | Origin::Format) =>
            {
                format!("to write it, give the column {column:?} its name")
            }
            _ if self.origin == Origin::Format => "to write it, add its column to the table or to \
                                                   `columns`, or set `add_columns: true` for \
                                                   records with types"
                .into(),
            _ if self.origin == Origin::Config => {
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

    /// The value of a column whose field is missing.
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
        // The record is older than this column of the key.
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
        let is_due = |_: &Missing| *part != Part::Value || typed.is_some();
        match self
            .missing_in_schema
            .filter(is_due)
            .unwrap_or(self.missing)
        {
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
            Missing::Reject if matches!(self.origin, Origin::Config | Origin::Format) => {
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

/// Names a field that `unknown_fields: ignore` drops, once in each instance.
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
    NAMED.with_borrow_mut(|named| {
        named.len() < MAX_NAMED && !named.contains(field) && named.insert(field.into())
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

/// The message for a CSV header that does not fit the table. It names the likely cause.
fn misfit(header: &[String], why: &str) -> String {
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
