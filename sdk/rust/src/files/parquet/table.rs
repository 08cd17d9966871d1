//! The keys of Parquet, checked together.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex};

use parquet::basic::{Compression, GzipLevel, ZstdLevel};
use parquet::schema::types::{SchemaDescriptor, Type};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use weir_formats::time::{Order, TimeZone, Unit};
use weir_formats::types::{NAMES, WIDE_PRECISION};

use super::field::Field;
use super::kind::Kind;
use super::nested::Tree;
use crate::Error;
use crate::error::{broken, refused};
use crate::files::Keys;
use crate::files::compression::GZIP_LEVEL;
use crate::files::keys::Codec;
use crate::schema;
use weir_table::zone::TableZone;
use weir_table::{DecimalMark, Unknown, model};

/// Each column of each row group takes memory until its file ends.
const MAX_COLUMNS: usize = 2_000;
pub(super) const NO_COLUMNS: &str = "`format: parquet` needs `columns`, such as `columns: { id: \
                                     long, name: string }`, because the records have no types; \
                                     `weir check --connect --columns` guesses them from the first \
                                     records";

/// The `columns` key: names and types, in the order of the config.
pub(in crate::files) struct Columns(Vec<(String, String)>);

/// The values of the `missing_fields` option.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(in crate::files) enum Missing {
    #[default]
    SetNull,
    Reject,
}

/// The time unit of the numbers in a column, counted from 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(in crate::files) enum ColumnUnit {
    Days,
    S,
    Ms,
    Us,
    Ns,
}

impl ColumnUnit {
    /// `None` for days.
    pub(super) fn of_time(self) -> Option<Unit> {
        match self {
            Self::Days => None,
            Self::S => Some(Unit::Seconds),
            Self::Ms => Some(Unit::Milliseconds),
            Self::Us => Some(Unit::Microseconds),
            Self::Ns => Some(Unit::Nanoseconds),
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Column {
    /// The column's index among the leaf columns of the file.
    pub(super) place: usize,
    pub(super) kind: Kind,
    /// The size of one value in bytes, if all values of the column's kind have the same size.
    pub(super) width: Option<usize>,
    pub(super) id: Option<i32>,
    pub(super) required: bool,
    /// Whether the column is a leaf of a list, a map or a struct.
    pub(super) is_nested: bool,
    /// Whether `round` names it.
    pub(super) may_round: bool,
    pub(super) unit: Option<ColumnUnit>,
}

/// The columns of the files, and the rules for their values.
#[derive(Debug, Clone)]
pub(in crate::files) struct Table {
    /// Empty until the records bring a schema.
    pub(in crate::files) types: schema::Schema,
    pub(super) trees: Arc<[Tree]>,
    round: Vec<String>,
    /// See [`model::Keys::renamed`].
    pub(in crate::files) renamed: BTreeMap<String, String>,
    units: BTreeMap<String, ColumnUnit>,
    /// Without `columns`: the types of the instance's last file.
    pub(super) latest: Arc<Mutex<schema::Schema>>,
    pub(super) columns: Vec<(String, Column)>,
    pub(super) missing: Missing,
    pub(super) unknown: Unknown,
    /// The zone of text that has no offset.
    pub(super) zone: TableZone,
    pub(super) unit: Option<Unit>,
    pub(super) order: Option<Order>,
    pub(super) decimal_mark: Option<DecimalMark>,
    pub(super) schema: Arc<SchemaDescriptor>,
    pub(super) codec: Compression,
    /// By the place of their column.
    pub(super) defaults: BTreeMap<usize, String>,
}

impl Table {
    /// None for another format, which takes none of these keys.
    pub(in crate::files) fn of(
        keys: &Keys,
        zone: Option<TimeZone>,
        unit: Option<Unit>,
    ) -> Result<Option<Self>, Error> {
        if !keys.is_parquet() {
            return given_key(keys).map_or(Ok(None), |key| {
                Err(refused(format!("`{key}` needs `format: parquet`")))
            });
        }
        let types = match &keys.columns {
            _ if keys.is_for_table => typed(keys.columns.as_ref().map_or(&[], |given| &given.0))?,
            None if keys.column_units.is_some() => {
                return Err(refused(
                    "`column_units` needs `columns`; in `types`, write for example `timestamp(ms)`",
                ));
            }
            None if schema::ask(false) => schema::Schema::default(),
            _ => declared(keys)?,
        };
        let codec = compression(keys.compression.unwrap_or(Codec::Snappy))?;
        let empty = Self {
            types: schema::Schema::default(),
            columns: Vec::new(),
            trees: Arc::default(),
            round: keys.round.clone().unwrap_or_default(),
            units: keys.column_units.clone().unwrap_or_default(),
            latest: Arc::default(),
            renamed: BTreeMap::new(),
            missing: keys.missing_fields.unwrap_or_default(),
            unknown: keys.unknown_fields.unwrap_or_default(),
            zone: TableZone::of_files(zone),
            unit,
            order: keys.date_order.map(Into::into),
            decimal_mark: keys.decimal_mark,
            schema: descriptor(Vec::new())?,
            codec,
            defaults: BTreeMap::new(),
        };
        empty.with_types(types).map(Some)
    }

    pub(in crate::files) fn with_codec(&self, codec: Codec) -> Result<Self, Error> {
        Ok(Self {
            codec: compression(codec)?,
            ..self.clone()
        })
    }

    /// The Parquet keys of the sink's config, as options for the shared model of tables.
    pub(in crate::files) fn options(&self, input: &crate::Input) -> model::Options {
        let mut options = model::Options::default();
        options.rules.round = self.round.clone();
        options.rules.unknown_fields = self.unknown;
        options.spelling = model::Spelling {
            time_unit: self.unit,
            date_order: self.order,
            decimal_mark: self.decimal_mark,
        };
        options.header = (input.format == crate::Format::Csv).then(|| input.columns.clone());
        options.declared = schema::table::declared();
        options
    }

    /// Returns a table with the rules of this one, and with the columns of `types`.
    pub(super) fn with_types(&self, types: schema::Schema) -> Result<Self, Error> {
        let field = |schema::Column { name, kind, .. }: &schema::Column| {
            Ok(Field::of(
                name,
                kind.as_ref()
                    .ok_or_else(|| refused(schema::untyped(name)))?,
            ))
        };
        let fields = types
            .columns()
            .iter()
            .map(field)
            .collect::<Result<Vec<_>, Error>>()?;
        Ok(Self {
            types,
            ..self.with_fields(&fields)?
        })
    }

    /// Returns a table with the rules of this one, and with the fields of a table format such as
    /// Iceberg.
    pub(in crate::files) fn with_fields(&self, fields: &[Field]) -> Result<Self, Error> {
        let mut columns = Vec::new();
        let mut trees = Vec::new();
        let mut stored = Vec::new();
        let mut defaults = BTreeMap::new();
        let mut place = 0;
        for field @ Field {
            name, id, required, ..
        } in fields
        {
            let kind = field.kind().unwrap_or(Kind::Nested(trees.len()));
            let may_round = self.round.contains(name);
            let unit = self.units.get(name).copied();
            let column = Column {
                place,
                kind,
                width: kind.width(),
                id: *id,
                required: *required,
                is_nested: false,
                may_round,
                unit,
            };
            columns.push((name.clone(), column));
            if kind == Kind::Unsupported {
                continue;
            }
            defaults.extend(field.default.clone().map(|default| (place, default)));
            let tree = field
                .kind()
                .is_none()
                .then(|| Tree::new(field, column, &self.round));
            place += tree.as_ref().map_or(1, |tree| tree.leaves.len());
            if place > MAX_COLUMNS {
                return Err(refused(format!(
                    "the files would have more than {MAX_COLUMNS} columns; put rare fields into \
                     one column of the type json"
                )));
            }
            trees.extend(tree);
            stored.push(field.stored().map_err(broken)?);
        }
        Ok(Self {
            columns,
            defaults,
            trees: trees.into(),
            schema: descriptor(stored)?,
            ..self.clone()
        })
    }

    /// The columns of the file that one of the table's has.
    pub(super) fn leaves<'a>(&'a self, column: &'a Column) -> &'a [Column] {
        match column.kind {
            Kind::Nested(tree) => self.trees.get(tree).map_or(&[], |tree| &tree.leaves),
            Kind::Unsupported => &[],
            _ => std::slice::from_ref(column),
        }
    }

    /// The names of two columns that differ only in case.
    pub(super) fn same_but_for_case(&self) -> Option<(&String, &String)> {
        let mut seen = BTreeMap::new();
        self.columns
            .iter()
            .find_map(|(name, _)| Some((seen.insert(name.to_lowercase(), name)?, name)))
    }
}

fn compression(codec: Codec) -> Result<Compression, Error> {
    Ok(match codec {
        Codec::Snappy => Compression::SNAPPY,
        Codec::Gzip => Compression::GZIP(GzipLevel::try_new(GZIP_LEVEL).map_err(broken)?),
        Codec::Zstd => Compression::ZSTD(ZstdLevel::default()),
        Codec::None => Compression::UNCOMPRESSED,
    })
}

fn descriptor(fields: Vec<Arc<Type>>) -> Result<Arc<SchemaDescriptor>, Error> {
    Ok(SchemaDescriptor::new(
        Type::group_type_builder("schema")
            .with_fields(fields)
            .build()
            .map_err(broken)?
            .into(),
    )
    .into())
}

fn given_key(keys: &Keys) -> Option<&'static str> {
    let given = [
        ("columns", keys.columns.is_some()),
        ("missing_fields", keys.missing_fields.is_some()),
        ("unknown_fields", keys.unknown_fields.is_some()),
        ("column_units", keys.column_units.is_some()),
        ("round", keys.round.is_some()),
        ("date_order", keys.date_order.is_some()),
        ("decimal_mark", keys.decimal_mark.is_some()),
    ];
    given
        .into_iter()
        .find_map(|(key, is_given)| is_given.then_some(key))
}

fn declared(keys: &Keys) -> Result<schema::Schema, Error> {
    let Columns(given) = keys
        .columns
        .as_ref()
        .filter(|given| !given.0.is_empty())
        .ok_or_else(|| refused(NO_COLUMNS))?;
    let round = keys.round.as_deref().unwrap_or_default();
    if let Some(name) = round.iter().find(|name| {
        given
            .iter()
            .all(|(column, _)| column != *name && !name.starts_with(&format!("{column}.")))
    }) {
        return Err(refused(format!(
            "`round` lists {name:?}, which is not in `columns`"
        )));
    }
    let units = keys.column_units.clone().unwrap_or_default();
    for (name, unit) in &units {
        let fits =
            |kind: &str| kind == "date" || kind.ends_with("timestamp") && *unit != ColumnUnit::Days;
        if !given
            .iter()
            .any(|(column, kind)| column == name && fits(kind))
        {
            return Err(refused(format!(
                "`column_units` lists {name:?}, which must be a date in `columns`, or a timestamp \
                 with a unit below days"
            )));
        }
        if keys.time_field.as_ref() == Some(name) {
            return Err(refused(format!(
                "{name:?} is the `time_field`; set its unit in `time_unit`, and not in \
                 `column_units`"
            )));
        }
    }
    typed(given)
}

/// Whether it is a decimal that the files keep as text.
pub(super) fn is_too_wide(kind: &schema::Type) -> bool {
    *kind != schema::Type::String && Kind::of(kind) == Kind::String
}

fn typed(given: &[(String, String)]) -> Result<schema::Schema, Error> {
    let column = |(name, text): &(String, String)| match text.parse::<schema::Type>() {
        _ if name.is_empty() => Err(refused("a column in `columns` has an empty name")),
        Ok(kind) if !kind.contains(&is_too_wide) => Ok(schema::Column::new(name, kind)),
        other => {
            let advice = other.err().unwrap_or_else(|| {
                format!(
                    "write for example \"decimal(12,2)\", in quotes: 1 to {WIDE_PRECISION} digits \
                     in all"
                )
            });
            Err(refused(format!(
                "column {name:?} cannot have the type {text:?}; {advice}"
            )))
        }
    };
    given.iter().map(column).collect()
}

impl From<Missing> for weir_table::Missing {
    fn from(missing: Missing) -> Self {
        match missing {
            Missing::SetNull => Self::Default,
            Missing::Reject => Self::Reject,
        }
    }
}

impl<'de> Deserialize<'de> for Columns {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Columns {
    type Value = Self;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("`columns` with a type for each name")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some(column) = map.next_entry()? {
            self.0.push(column);
        }
        Ok(self)
    }
}

impl JsonSchema for Columns {
    fn schema_name() -> Cow<'static, str> {
        "Columns".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": "object",
            "minProperties": 1,
            "maxProperties": MAX_COLUMNS,
            "examples": [{ "id": "long", "price": "decimal(12,2)" }],
            "additionalProperties": {
                "title": "the type of a column",
                "type": "string",
                "pattern": r"^(boolean|int|long|float|double|string|uuid|json|bytes(\(hex\))?|(date|time|timestamp|local_timestamp)(\([a-z]+\))?|(list|map|struct)<.+>|decimal\( *[0-9]{1,2} *, *[0-9]{1,2} *\))$",
                "x-weir-write": format!("write {NAMES}, and put a decimal in quotes"),
                "examples": ["decimal(12,2)"],
            },
        })
    }
}
