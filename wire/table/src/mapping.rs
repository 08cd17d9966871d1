//! Decides which columns are written, and from which fields. The decision depends only on the
//! table, the configuration and the CSV header, so a record gives the same row in any batch.

mod fields;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use weir_formats::json::Layout;
use weir_formats::short::Interner;

use super::changes::{Deletes, Part};
use super::names::Matcher;
use super::rules::ResolvedKeys;
use super::{Column, Fill, Keys, Missing, TableOptions, Unknown, in_order};
pub use fields::{NO_COLUMN, warn_of_dropped};
use weir_contract::error::refused;
use weir_contract::{Error, Format, Input};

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
    /// Whether a delete keeps its values other than null, for a target that stores it as a row.
    pub keeps_values_of_deletes: bool,
    /// Whether a record may have a field twice. The first value then counts.
    pub keeps_first_duplicate: bool,
    /// The first fields that records have had without a column. The table may have got such a column
    /// since it was read.
    pub unknown_fields: RefCell<BTreeSet<String>>,
    /// The field that marks a delete, if the configuration has `deleted`. With hard deletes it has
    /// no column, and its index is `written.len()`.
    pub(super) mark: Option<DeleteMarker>,
    /// Whether a record needs its key and its version, and may be a delete.
    pub(super) takes_changes: bool,
    /// Maps each field's name to its index in `written`.
    pub(super) indexes: BTreeMap<String, usize>,
    /// The record layouts that the JSON fast path in `in_order` accepts.
    pub(super) layouts: [Layout; 2],
    /// A quicker form of `indexes`.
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
    /// The column names of the CSV header that the mapping was built for. Empty for JSON.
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
    /// The columns come from the catalog of a target that takes [values by name](Mapping::by_name).
    ByName,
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
    pub(super) not_null: bool,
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
    /// Maps the fields of `input` to a table's `columns`, and checks the options against the table.
    ///
    /// `type_of` converts a column's type for the dialect. It is called only for written columns,
    /// and may refuse one. `relation` names the table in messages.
    pub fn new<K>(
        columns: Vec<Column<K>>,
        type_of: impl Fn(&Column<K>) -> Result<T, Error>,
        TableOptions {
            keys, ddl, model, ..
        }: &TableOptions,
        relation: &str,
        input: &Input,
    ) -> Result<Self, Error> {
        let origin = if ddl.are_set() {
            ColumnOrigin::Schema
        } else {
            ColumnOrigin::Catalog
        };
        let renamed = &model.renamed;
        Ok(Self {
            missing_in_schema: ddl.missing,
            allows_optional: model.allows_optional,
            allows_older: model.allows_older && ddl.create,
            ..Self::of(origin, renamed, columns, type_of, keys, relation, input)?
        })
    }

    /// Like [`Mapping::new`], for a target that takes each value with the name of its column, and
    /// itself fills a column without a value. So the dialect gets [`Value::Default`](crate::Value)
    /// for a missing field, and rejects it if its column needs a value. A mapping serves only the CSV
    /// header of `input`.
    pub fn by_name(
        columns: Vec<Column<T>>,
        options: &TableOptions,
        relation: &str,
        input: &Input,
    ) -> Result<Self, Error>
    where
        T: Clone,
    {
        let keys = Keys {
            missing_fields: match options.missing_fields() {
                Missing::SetNull => Missing::SetNull,
                Missing::Reject | Missing::Default => Missing::Default,
            },
            is_keyed: false,
            ..options.keys.clone()
        };
        let renamed = &options.model.renamed;
        let type_of = |column: &Column<T>| Ok(column.kind.clone());
        let origin = ColumnOrigin::ByName;
        Self::of(origin, renamed, columns, type_of, &keys, relation, input)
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
            matches!(origin, ColumnOrigin::Schema | ColumnOrigin::ByName),
        )?;
        let with = |fields| Self::with_fields(origin, &columns, fields, &type_of, config, header);
        let respelled = |header: &[String]| {
            Matcher::new(fields.iter().map(String::as_str))
                .with_renamed(renamed)
                .respell(&fields, header)
        };
        let mut mapping = match header {
            Some(header)
                if origin == ColumnOrigin::ByName
                    || header.iter().any(|field| renamed.contains_key(field)) =>
            {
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
                    not_null: column.not_null,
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
        let mut indexes = index_by_field(&written)?;
        if written.is_empty() {
            return Err(refused(format!(
                "no column of {} would be written; list at least one in `columns`",
                config.relation
            )));
        }
        let keys = config.keys;
        let mark = keys
            .deleted
            .field()
            .map(|name| DeleteMarker::locate(name, &written, &mut indexes, header));
        let takes_changes = mark.is_some()
            || keys.version.is_some()
            || (origin == ColumnOrigin::ByName && !keys.key.is_empty());
        let layouts = in_order::layouts(&written);
        let mut names = Interner::default();
        for one in &written {
            _ = names.add(one.field.as_bytes());
        }
        if let Some(mark) = mark.as_ref().filter(|_| indexes.len() > written.len()) {
            _ = names.add(mark.field.as_bytes());
        }
        let mut mapping = Self {
            keeps_values_of_deletes: false,
            keeps_first_duplicate: false,
            unknown_fields: RefCell::default(),
            names,
            written,
            defaulted,
            key: config.key.clone(),
            deletes: config.deletes.clone(),
            mark,
            takes_changes,
            indexes,
            layouts,
            unwritten,
            header: None,
            missing: keys.missing_fields,
            unknown: keys.unknown_fields,
            origin,
            omitted: if matches!(origin, ColumnOrigin::Schema | ColumnOrigin::ByName) {
                keys.omit.clone()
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

    /// Whether the records are CSV rows.
    pub fn is_csv(&self) -> bool {
        self.header.is_some()
    }

    /// Returns the written column of the field with exactly this name.
    pub fn column_of(&self, field: &str) -> Option<&Written<T>> {
        self.written.get(*self.indexes.get(field)?)
    }

    /// Iterates over the names of the written columns, in the order of a row's values.
    pub fn columns(&self) -> impl Iterator<Item = &String> {
        self.written.iter().map(|one| &one.column)
    }
}

impl DeleteMarker {
    /// Finds the delete marker, whose field the key `deleted` calls `name`. A marker without a
    /// column is added to `indexes`, after the written columns.
    fn locate<T>(
        name: &str,
        written: &[Written<T>],
        indexes: &mut BTreeMap<String, usize>,
        header: Option<&Vec<String>>,
    ) -> Self {
        let column = written.iter().find(|one| one.part == Part::Mark);
        let field = column.map_or(name, |one| &one.field).to_owned();
        let column_index = *indexes.entry(field.clone()).or_insert(written.len());
        let csv_index = header.and_then(|all| all.iter().position(|one| *one == field));
        Self {
            index: csv_index.unwrap_or(column_index),
            field,
        }
    }
}

/// Maps the name of each written field to its column's index. Fails if a field fills two columns.
fn index_by_field<T>(written: &[Written<T>]) -> Result<BTreeMap<String, usize>, Error> {
    let mut indexes = BTreeMap::new();
    for (column_index, Written { field, .. }) in written.iter().enumerate() {
        if indexes.insert(field.clone(), column_index).is_some() {
            return Err(refused(format!(
                "the field {field:?} would fill two columns; put one of them in `omit`"
            )));
        }
    }
    Ok(indexes)
}

/// Returns advice that says why a column is not written, and how to write it.
fn why_unwritten<K>(Column { name, fill, .. }: &Column<K>, config: &Keys) -> String {
    match fill {
        Fill::Generated => "its column is generated".into(),
        Fill::Sequence if !config.omit.contains(name) => format!(
            "its column is serial or an identity, so the rows get new numbers; to keep the values \
             from the records, set `columns: {{ {name}: {name} }}`"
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
