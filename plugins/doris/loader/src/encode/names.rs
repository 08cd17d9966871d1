//! Compares the input's field names with the table's columns. Doris accepts any name in a load,
//! drops the values of unknown ones, and fills each column that gets no value with NULL or its
//! default.

use std::collections::BTreeSet;

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::formats::names::Matcher;

use crate::config::checked::DorisConfig;
use crate::config::column_list::field_names;
use crate::config::keys::UnknownFields;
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
        if is_mapped || self.columns.is_empty() || config.unknown_fields == UnknownFields::Ignore {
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

    /// Compares a CSV header or the keys of some JSON records with the columns. CSV names become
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
        let is_filled = |column: &str| given.iter().any(|name| is_same(column, name));
        let unknown: Vec<String> = given
            .iter()
            .filter(|name| !known.iter().any(|column| is_same(column, name)))
            .cloned()
            .collect();
        if format.is_csv() && !unknown.is_empty() {
            return Err(self.unknown_csv_columns(&unknown, given.len(), table));
        }
        let other_case = |key: &String| {
            let column = known
                .iter()
                .find(|column| column.eq_ignore_ascii_case(key) && !is_filled(column))?;
            Some((key.clone(), column.clone()))
        };
        self.report_keys(&unknown, unknown.iter().find_map(other_case), config)?;
        for column in self.columns.iter().filter(|column| {
            column.is_nullable == Some(false)
                && !column.has_default()
                && config.columns.is_none()
                && !is_filled(&column.name)
        }) {
            let name = &column.name;
            weir_sdk::info!(
                "the input has no field for the column {name} of the table {table}, which is NOT \
                 NULL: loads fail unless the column has a default"
            );
        }
        Ok(())
    }

    /// Warns about unknown JSON keys. Fails for a key that differs from a column only in case,
    /// unless its record is rejected.
    pub(crate) fn report_keys(
        &self,
        unknown: &[String],
        other_case: Option<(String, String)>,
        config: &DorisConfig,
    ) -> Result<(), Error> {
        let table = &config.table;
        let rejects = config.unknown_fields == UnknownFields::Reject;
        if !rejects && let Some((key, column)) = other_case {
            return Err(refused(format!(
                "the field `{key}` differs from the column `{column}` of the table {table} in \
                 upper or lower case, and Doris would drop its values: rename one of them, or map \
                 it with `load_headers: {{ jsonpaths }}` and `columns`"
            )));
        }
        let effect = if rejects {
            "the sink rejects the records with"
        } else {
            "Doris drops the values of"
        };
        match (unknown.join(", "), &config.columns) {
            _ if unknown.is_empty() => {}
            (names, Some(_)) => {
                weir_sdk::warn!("`columns` does not list {names}, and {effect} these fields")
            }
            (names, None) => weir_sdk::warn!(
                "the table {table} has no column {names}, and {effect} these fields; the table's \
                 columns are {}",
                self.names()
            ),
        }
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
