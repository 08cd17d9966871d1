//! Compares the input's field names with the table's columns. Doris accepts any name in a load,
//! drops the values of unknown ones, and fills each column that gets no value with NULL or its
//! default.

use std::collections::BTreeSet;

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::formats::names::Matcher;
use weir_sdk::table::Unknown;

use crate::config::checked::DorisConfig;
use crate::config::column_list::field_names;
use crate::encode::headers::BodyFormat;
use crate::table::definition::{DELETE_SIGN, DorisTable, HIDDEN_COLUMNS, KeyModel};

impl DorisTable {
    /// The field names whose values Doris reads. The set is empty if the sink does not check names.
    pub(crate) fn known_names(&self, format: BodyFormat, config: &DorisConfig) -> BTreeSet<String> {
        let is_mapped = if format.is_csv() {
            config.columns.is_some()
        } else {
            config.maps_json()
        };
        if is_mapped || self.columns.is_empty() || config.unknown_fields == Unknown::Ignore {
            return BTreeSet::new();
        }
        let listed = field_names(config.columns.as_deref().unwrap_or_default());
        let marks = config
            .deleted
            .iter()
            .flat_map(|mark| [mark.as_str(), DELETE_SIGN]);
        if !listed.is_empty() {
            // With a list in `columns`, Doris reads only those keys, in the list's spelling (FE
            // `Load.java`, `initColumns`).
            return listed.into_iter().chain(marks).map(str::to_owned).collect();
        }
        let has_hidden = self.model == KeyModel::Unique
            && (format.is_csv() || config.updates_flexible_columns());
        let own_hidden: &[&str] = if has_hidden { &HIDDEN_COLUMNS } else { &[] };
        let listed_hidden = field_names(config.header("hidden_columns").unwrap_or_default());
        let hidden = own_hidden.iter().copied().chain(listed_hidden);
        self.columns
            .iter()
            .map(|column| column.name.as_str())
            .chain(hidden)
            .chain(marks)
            .map(str::to_owned)
            .collect()
    }

    /// Replaces each name in a CSV header with the name of the column that it matches, if the two
    /// differ in more than case, as they do with the key `renamed`.
    pub(crate) fn respell(&self, header: &[String], config: &DorisConfig) -> Vec<String> {
        let matcher = Matcher::new(self.columns.iter().map(|column| &*column.name))
            .with_renamed(&config.renamed);
        let respell = |(name, index): (&String, Option<usize>)| match index
            .and_then(|index| self.columns.get(index))
        {
            Some(column)
                if self.column(name).is_none() && config.deleted.as_ref() != Some(name) =>
            {
                column.name.clone()
            }
            _ => name.clone(),
        };
        header
            .iter()
            .zip(matcher.pair(header))
            .map(respell)
            .collect()
    }

    /// Compares a CSV header or the keys of the first JSON records with the columns. CSV names become
    /// SQL, so their case does not matter.
    pub(crate) fn check_names(
        &self,
        format: BodyFormat,
        given: &[String],
        config: &DorisConfig,
    ) -> Result<(), Error> {
        let table = &config.table;
        let known = self.known_names(format, config);
        if known.is_empty() || given.is_empty() {
            return Ok(());
        }
        let is_same = |one: &str, other: &str| {
            if format.is_csv() {
                one.eq_ignore_ascii_case(other)
            } else {
                one == other
            }
        };
        let unknown: Vec<String> = given
            .iter()
            .filter(|name| !known.iter().any(|column| is_same(column, name)))
            .cloned()
            .collect();
        if format.is_csv() && !unknown.is_empty() {
            return Err(self.unknown_csv_columns(&unknown, given.len(), table));
        }
        let listing = match (unknown.join(", "), &config.columns) {
            _ if unknown.is_empty() => return Ok(()),
            (names, Some(_)) => format!("`columns` does not list {names}"),
            (names, None) => format!(
                "the table {table} has no column {names}; its columns are {}",
                self.names()
            ),
        };
        weir_sdk::warn!("some of the first records would be rejected: {listing}");
        Ok(())
    }

    fn unknown_csv_columns(&self, unknown: &[String], given: usize, table: &str) -> Error {
        let has_other_separator = unknown.iter().any(|name| name.contains([';', '\t', '|']));
        let hint = if has_other_separator {
            ". If the fields are not separated by commas, set `separator` at the source"
        } else if given == 1 {
            ". If that is a title above the header, remove it"
        } else {
            ""
        };
        refused(format!(
            "the table {table} has no column {}; its columns are {}{hint}. Rename the columns in \
             the CSV's header, or list them in `columns` at the source; for a file without a \
             header, write `header: false` there, too. `unknown_fields: ignore` drops such columns",
            unknown.join(", "),
            self.names()
        ))
    }

    fn names(&self) -> String {
        self.columns
            .iter()
            .map(|column| column.name.as_str())
            .collect::<Vec<_>>()
            .join(", ")
    }
}
