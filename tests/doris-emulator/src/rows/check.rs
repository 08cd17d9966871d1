//! Checks rows against a table, as far as the emulator knows types.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use chrono::FixedOffset;
use serde::Deserializer as _;
use serde::de::{IgnoredAny, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::cast::{Cast, cast};
use super::{DELETE_SIGN, csv};
use crate::table::{Column, ColumnType, KeyType, Partition, TableSpec};
use crate::types::{CsvShape, RowFormat};

const LONGEST_KEY: usize = 255;

/// Checks the rows of one load.
#[derive(Debug)]
pub(crate) struct Checker {
    spec: Arc<TableSpec>,
    format: RowFormat,
    rules: Rules,
    /// The column that each field goes to; `None` for a name that the table does not have.
    fields: Vec<Option<usize>>,
}

/// The headers of a load that decide about its values.
#[derive(Debug, Clone)]
pub(crate) struct Rules {
    /// Whether a value that does not convert, or is too long, filters its row. Otherwise it becomes
    /// NULL in a nullable column, or is cut.
    pub(crate) strict: bool,
    /// The zone that times with a zone are moved to.
    pub(crate) zone: FixedOffset,
    /// The header `columns`. For JSON, it names the only keys that are read.
    pub(crate) columns: Vec<String>,
    /// Whether `columns` names the delete sign, or else `hidden_columns` does.
    pub(crate) reads_delete_sign: bool,
    /// The most bytes in a STRING.
    pub(crate) string_bytes: usize,
    /// Whether the load has the header `function_column.sequence_col`.
    pub(crate) names_sequence: bool,
    /// Whether Doris is from before 2025.
    pub(crate) is_old: bool,
    /// Whether a backslash protects a quote in a nested value, as since apache/doris#61995.
    pub(crate) reads_escaped_quotes: bool,
}

/// The outcome for a valid row.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Fits<'a> {
    /// It is kept, and shown like this.
    Kept(Cow<'a, [u8]>),
    /// Its partition takes no loads. The row is silently counted as unselected
    /// (`vtablet_finder.cpp`).
    Unselected,
}

/// Why a front end cannot plan a load (FE `NereidsStreamLoadPlanner.java`,
/// `NereidsLoadScanProvider.java`).
#[derive(Debug, thiserror::Error)]
pub(crate) enum PlanError {
    #[error("Column has no default value, column={0}")]
    MissingColumn(String),
    #[error("There is no sequence column in the table {0}")]
    NoSequence(String),
    #[error("Table {0} has sequence column, need to specify the sequence column")]
    MissingSequence(String),
    #[error("Only unique key merge on write support partial update")]
    NoPartialUpdates,
    #[error("Flexible partial update can only support table with skip bitmap hidden column")]
    NoSkipBitmap,
    #[error("Partial update should include all key columns, missing: {0}")]
    MissingKey(String),
    #[error("can not cast from origin type VARCHAR to target type BITMAP")]
    Bitmap,
    #[error("doris-emulator does not emulate loads into an aggregate table")]
    Aggregate,
}

impl Checker {
    /// For one load.
    pub(crate) fn new(
        mut spec: Arc<TableSpec>,
        format: RowFormat,
        rules: Rules,
    ) -> Result<Self, PlanError> {
        let is_left_out = |column: &String| {
            !rules.columns.is_empty() && !rules.columns.iter().any(|name| is_same(name, column))
        };
        if spec
            .columns
            .iter()
            .any(|column| column.kind == ColumnType::Bitmap && !is_left_out(&column.name))
        {
            return Err(PlanError::Bitmap);
        }
        if spec.key_type == KeyType::Aggregate {
            return Err(PlanError::Aggregate);
        }
        // A table's own sequence column counts, whichever the header names.
        match &spec.sequence {
            None if rules.names_sequence => return Err(PlanError::NoSequence(spec.table.clone())),
            Some(column)
                if is_left_out(column) || spec.has_sequence_type && !rules.names_sequence =>
            {
                return Err(PlanError::MissingSequence(spec.table.clone()));
            }
            None | Some(_) => {}
        }
        if matches!(format, RowFormat::Partial(_)) {
            if spec.key_type != KeyType::Unique || !spec.merge_on_write {
                return Err(PlanError::NoPartialUpdates);
            }
            let skips = spec
                .clauses
                .properties
                .get("enable_unique_key_skip_bitmap_column");
            if rules.columns.is_empty() && skips.is_none_or(|it| it != "true") {
                return Err(PlanError::NoSkipBitmap);
            }
            if let Some(key) = spec.keys.iter().find(|key| is_left_out(key)) {
                return Err(PlanError::MissingKey(key.clone()));
            }
            Arc::make_mut(&mut spec)
                .columns
                .retain(|column| !is_left_out(&column.name));
        }
        if rules.reads_delete_sign && spec.key_type == KeyType::Unique {
            spec = Arc::new(TableSpec::clone(&spec).column(DELETE_SIGN, ColumnType::Boolean));
        }
        let fields = named_columns(&spec, &rules.columns)?;
        Ok(Self {
            spec,
            format,
            rules,
            fields,
        })
    }

    /// What becomes of the row; the error is why it is filtered, in the words of an error log.
    pub(crate) fn check<'a>(&self, row: &'a [u8]) -> Result<Fits<'a>, String> {
        match &self.format {
            RowFormat::Csv(shape) => self.check_csv(row, shape),
            RowFormat::Json | RowFormat::Partial(_) => self.check_json(row),
        }
    }

    fn check_csv(&self, row: &[u8], shape: &CsvShape) -> Result<Fits<'static>, String> {
        if std::str::from_utf8(row).is_err() {
            return Err("only support csv data in utf8 codec".to_owned());
        }
        let mut fields = csv::fields(row, shape);
        if !self.fields.is_empty() {
            check_field_count(fields.len(), self.fields.len())?;
        }
        let mut selected = true;
        for (field, column) in fields.iter_mut().zip(&self.fields) {
            if let Some(column) = column.and_then(|at| self.spec.columns.get(at)) {
                let value = field.as_deref().map_or(Value::Null, |bytes| {
                    Value::Text(String::from_utf8_lossy(bytes))
                });
                selected &= self.is_selected(column, &value);
                if let Some(stored) = self.convert(column, &value)? {
                    *field = stored.map(String::into_bytes);
                }
            }
        }
        Ok(if selected {
            Fits::Kept(csv::shown(&fields).into())
        } else {
            Fits::Unselected
        })
    }

    /// Doris reads the first object of a line and ignores the rest. Of equal keys, the first counts
    /// (BE `new_json_reader.cpp`). The row is shown as sent, unless other values are stored.
    fn check_json<'a>(&self, row: &'a [u8]) -> Result<Fits<'a>, String> {
        let failed = |error: serde_json::Error| {
            format!("Parse json data for JsonDoc failed. error info: {error}")
        };
        // Tests send very many rows into tables without columns, where only the syntax matters.
        if self.fields.is_empty()
            && row.starts_with(b"{")
            && serde_json::from_slice::<IgnoredAny>(row).is_ok()
        {
            return Ok(Fits::Kept(row.into()));
        }
        let mut input = serde_json::Deserializer::from_slice(row);
        let members = input.deserialize_map(Members).map_err(failed)?;
        let (mut is_changed, mut selected) = (input.end().is_err(), true);
        let mut stored: Vec<(&str, Cow<'_, str>)> = Vec::with_capacity(members.len());
        for (name, written) in &members {
            if name.len() > LONGEST_KEY {
                return Err(
                    "Parse json data for JsonDoc failed. error info: a key is too long".to_owned(),
                );
            }
            let is_read = self.rules.columns.is_empty() || self.rules.columns.contains(name);
            // The header spells the keys, and finds their columns as SQL does.
            let is_its = |column: &&Column| {
                column.name == *name
                    || !self.rules.columns.is_empty() && is_same(name, &column.name)
            };
            let column = self.spec.columns.iter().find(is_its);
            is_changed |= column.is_some_and(|column| column.name != *name);
            let name = column.map_or(name, |column| &column.name);
            if !is_read
                || (name == DELETE_SIGN && column.is_none())
                || stored.iter().any(|(earlier, _)| earlier == name)
            {
                is_changed = true;
                continue;
            }
            let mut text = Cow::Borrowed(written.get());
            if let Some(column) = column {
                let value = value_of(written);
                selected &= self.is_selected(column, &value);
                if let Some(other) = self.convert(column, &value)? {
                    (text, is_changed) = (as_json(other, column.kind).into(), true);
                }
            }
            stored.push((name, text));
        }
        let has = |column: &Column| stored.iter().any(|(name, _)| column.name == *name);
        if !self.spec.columns.is_empty() && !self.spec.columns.iter().any(has) {
            return Err("All fields is null, this is a invalid row.".to_owned());
        }
        let keeps_others = matches!(&self.format, RowFormat::Partial(listed) if listed.is_empty());
        for column in Vec::from_iter(
            self.spec
                .columns
                .iter()
                .filter(|_| !keeps_others)
                .filter(|column| (!column.nullable || column.default.is_some()) && !has(column)),
        ) {
            let default = column
                .default
                .as_deref()
                .ok_or_else(|| null_reason(&column.name))?;
            stored.push((
                &column.name,
                serde_json::Value::from(default).to_string().into(),
            ));
            is_changed = true;
        }
        let members = stored
            .iter()
            .map(|(name, text)| format!("{}:{text}", serde_json::Value::from(*name)));
        let shown = if is_changed {
            format!("{{{}}}", members.collect::<Vec<_>>().join(","))
                .into_bytes()
                .into()
        } else {
            row.into()
        };
        Ok(if selected {
            Fits::Kept(shown)
        } else {
            Fits::Unselected
        })
    }

    /// Whether the value's partition takes loads, where the table is partitioned by this column.
    fn is_selected(&self, column: &Column, value: &Value<'_>) -> bool {
        let is_immutable = |partition: &Partition| {
            partition.column == column.name && Some(partition.value.as_str()) == value.text()
        };
        !self.spec.immutable.as_ref().is_some_and(is_immutable)
    }

    /// The stored value, if it differs from the one that was sent. The inner `None` is NULL.
    fn convert(
        &self,
        column: &Column,
        value: &Value<'_>,
    ) -> Result<Option<Option<String>>, String> {
        let (name, strict) = (&column.name, self.rules.strict);
        let Some(text) = value.text() else {
            return if column.nullable {
                Ok(None)
            } else {
                Err(null_reason(name))
            };
        };
        if self
            .spec
            .range_end
            .as_ref()
            .is_some_and(|end| end.column == *name && text >= end.value.as_str())
        {
            return Err("no partition for this tuple".to_owned());
        }
        // Since April 2025, the planner matches no column to such a name in the header `columns`.
        if !self.rules.is_old && !self.rules.columns.is_empty() && name.contains('.') {
            return Ok(Some(None));
        }
        match cast(text, matches!(value, Value::Text(_)), column, &self.rules) {
            Cast::Same => Ok(None),
            Cast::Cut(kept) if strict || !kept.is_ascii() => Err(format!(
                "column_name[{name}], the length of input is too long than schema"
            )),
            Cast::Changed(stored) | Cast::Cut(stored) => Ok(Some(Some(stored))),
            Cast::Invalid if !column.nullable => {
                Err(format!("{}, src value is {text}", null_reason(name)))
            }
            Cast::Invalid if strict => Err(format!(
                "column({name}) value is incorrect while strict mode is true, src value is {text}"
            )),
            Cast::Invalid => Ok(Some(None)),
        }
    }
}

pub(super) fn as_json(stored: Option<String>, kind: ColumnType) -> String {
    match stored {
        Some(number)
            if !matches!(
                kind,
                ColumnType::String
                    | ColumnType::Char
                    | ColumnType::Ipv4
                    | ColumnType::Datetime
                    | ColumnType::Date
            ) =>
        {
            number
        }
        other => serde_json::Value::from(other).to_string(),
    }
}

fn null_reason(column: &str) -> String {
    format!("column({column}) values is null while columns is not nullable")
}

fn check_field_count(found: usize, expected: usize) -> Result<(), String> {
    let relation = match found.cmp(&expected) {
        std::cmp::Ordering::Equal => return Ok(()),
        std::cmp::Ordering::Less => "less",
        std::cmp::Ordering::Greater => "more",
    };
    Err(format!(
        "actual column number in csv file is {relation} than schema column number.actual number: \
         {found}, schema column number: {expected}"
    ))
}

fn named_columns(spec: &TableSpec, names: &[String]) -> Result<Vec<Option<usize>>, PlanError> {
    if names.is_empty() {
        return Ok((0..spec.columns.len()).map(Some).collect());
    }
    let missing = spec.columns.iter().find(|column| {
        !column.nullable
            && column.default.is_none()
            && !names.iter().any(|name| is_same(name, &column.name))
    });
    if let Some(column) = missing {
        return Err(PlanError::MissingColumn(column.name.clone()));
    }
    let position = |name: &String| {
        spec.columns
            .iter()
            .position(|column| is_same(name, &column.name))
    };
    Ok(names.iter().map(position).collect())
}

/// Names in the `columns` header are SQL, which does not look at their case.
pub(super) fn is_same(name: &str, column: &str) -> bool {
    name.eq_ignore_ascii_case(column)
}

/// A value as far as it matters here.
#[derive(Debug)]
pub(crate) enum Value<'a> {
    Null,
    Text(Cow<'a, str>),
    /// A JSON number, boolean, object or array as written.
    Other(&'a str),
}

impl Value<'_> {
    pub(crate) fn text(&self) -> Option<&str> {
        match self {
            Self::Null => None,
            Self::Text(text) => Some(text),
            Self::Other(raw) => Some(raw),
        }
    }
}

/// Reads all members of a JSON object in order, also those with equal names.
pub(super) struct Members;

impl<'de> Visitor<'de> for Members {
    type Value = Vec<(String, &'de RawValue)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect()
    }
}

pub(crate) fn value_of(raw: &RawValue) -> Value<'_> {
    match raw.get() {
        "null" => Value::Null,
        text if text.starts_with('"') => match serde_json::from_str::<String>(text) {
            Ok(text) => Value::Text(Cow::Owned(text)),
            Err(_) => Value::Other(text),
        },
        other => Value::Other(other),
    }
}

#[cfg(test)]
#[path = "check_tests.rs"]
mod tests;
