//! Maps fields to columns that come from the configuration or a table format, as for Parquet files.

use std::collections::BTreeMap;

use super::mapping::ColumnOrigin;
use super::{Column, Fill, Keys, Mapping, Missing, Unknown};
use weir_contract::{Error, Input};

impl<T: Clone> Mapping<T> {
    /// Creates a mapping in which each column is filled by the field of the same name. `is_required`
    /// says whether a column refuses null. `is_table` says whether the columns come from a table
    /// format, and not from the configuration.
    pub fn declared(
        columns: Vec<(String, T)>,
        is_required: impl Fn(&T) -> bool,
        is_table: bool,
        renamed: &BTreeMap<String, String>,
        missing: Missing,
        unknown: Unknown,
        input: &Input,
    ) -> Result<Self, Error> {
        let keys = Keys {
            missing_fields: missing,
            unknown_fields: unknown,
            ..Keys::default()
        };
        let columns = columns.into_iter().map(|(name, kind)| Column {
            name,
            fill: Fill::Null,
            not_null: is_required(&kind),
            is_primary: false,
            kind,
        });
        let origin = if is_table {
            ColumnOrigin::Format
        } else {
            ColumnOrigin::Config
        };
        Self::of(
            origin,
            renamed,
            columns.collect(),
            |column| Ok(column.kind.clone()),
            &keys,
            "the files",
            input,
        )
    }
}
