//! Maps fields to columns that come from the configuration or a table format, as for Parquet files.

use std::collections::BTreeMap;

use super::changes::Deleted;
use super::mapping::ColumnOrigin;
use super::{Column, Fill, Keys, Mapping, Missing, Mode, Unknown};
use crate::{Error, Input};

impl<T: Clone> Mapping<T> {
    /// Creates a mapping in which each column is filled by the field of the same name. `is_required`
    /// says whether a column refuses null. `is_table` says whether the columns come from a table
    /// format, and not from the configuration.
    pub(crate) fn declared(
        columns: Vec<(String, T)>,
        is_required: impl Fn(&T) -> bool,
        is_table: bool,
        renamed: &BTreeMap<String, String>,
        missing: Missing,
        unknown: Unknown,
        input: &Input,
    ) -> Result<Self, Error> {
        let keys = Keys {
            table: String::new(),
            mode: Mode::default(),
            key: Vec::new(),
            deleted: Deleted::default(),
            version: None,
            columns: BTreeMap::new(),
            omit: Vec::new(),
            missing_fields: missing,
            unknown_fields: unknown,
            round: Vec::new(),
            time_unit: None,
            date_order: None,
            decimal_mark: None,
            trust_triggers: false,
            labels_kept_s: 0,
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
