//! The table's schema, and how the input's names fit it. Doris accepts any name in a load, drops the values
//! of unknown ones, and fills the columns without a value with NULL or their default.

use std::collections::BTreeSet;

use serde_json::Value;
use weir_sdk::Error;
use weir_sdk::error::refused;

use crate::config::{Config, UnknownFields};
use crate::headers::{RowFormat, field_names};
use crate::reply::Reply;

pub(crate) const DELETE_SIGN: &str = "__DORIS_DELETE_SIGN__";
const SEQUENCE: &str = "__DORIS_SEQUENCE_COL__";
/// Columns of a unique-key table that a load may name, and that `_schema` lists only under `show_hidden_columns`.
const HIDDEN_COLUMNS: [&str; 2] = [DELETE_SIGN, SEQUENCE];

/// What a `_schema` reply says. It has no columns if the user may not read it.
#[derive(Default, PartialEq, Eq)]
pub(crate) struct Table {
    pub(crate) columns: Vec<Column>,
    pub(crate) is_unique: bool,
    keeps_duplicates: bool,
    /// Whether it has a sequence column. Only versions that list the table's indexes report this.
    pub(crate) has_sequence: Option<bool>,
    /// The type of that column.
    pub(crate) sequence_kind: Option<String>,
}

#[derive(PartialEq, Eq)]
pub(crate) struct Column {
    pub(crate) name: String,
    /// The type in upper case, or empty.
    pub(crate) kind: String,
    /// The decimals of a DECIMAL.
    pub(crate) scale: Option<i64>,
    /// All its digits.
    pub(crate) precision: Option<i64>,
    /// Versions before 2025 do not report it.
    pub(crate) is_nullable: Option<bool>,
    pub(crate) is_key: Option<bool>,
}

impl Column {
    /// Whether the column has a type such as a number or a time.
    pub(crate) fn is_no_text(&self) -> bool {
        !self.kind.is_empty() && !["CHAR", "VARCHAR", "STRING", "TEXT"].iter().any(|text| self.kind.starts_with(text))
    }

    /// Whether Doris moves a time with a zone to another zone, and stores no zone.
    pub(crate) fn is_datetime(&self) -> bool {
        self.kind.starts_with("DATETIME")
    }
}

impl Table {
    /// `None` if the reply is an error, other than a missing right to read the table.
    pub(crate) fn of(reply: &Reply) -> Option<Self> {
        let Reply::Entity { code: 0, data, .. } = reply else {
            let words = reply.words().to_ascii_lowercase();
            return (words.contains("access denied; you need") && words.contains("select")).then(Self::default);
        };
        let text = |object: &Value, key: &str| object.get(key).and_then(Value::as_str).unwrap_or_default().to_ascii_uppercase();
        let properties = data.get("properties")?.as_array()?;
        // Versions before 2025 have no `is_key`. There, only the key's columns lack an aggregation.
        let aggregates = |column: &Value| !text(column, "aggregation_type").is_empty();
        let shows_key = properties.iter().any(aggregates);
        let column = |column: &Value| {
            let name = column.get("name")?.as_str().filter(|name| !name.starts_with("__DORIS_"))?.to_owned();
            let flag = |key: &str| column.get(key).map(|_| text(column, key) == "YES");
            let (kind, scale) = (text(column, "type"), text(column, "scale").parse().ok());
            Some(Column {
                name,
                kind,
                scale,
                precision: text(column, "precision").parse().ok(),
                is_nullable: flag("is_nullable"),
                is_key: flag("is_key").or(shows_key.then(|| !aggregates(column))),
            })
        };
        let columns = properties.iter().filter_map(column).collect();
        let indexes = data.get("materialized_indexes").and_then(Value::as_object).into_iter().flat_map(|all| all.values());
        let indexed: Vec<_> = indexes.filter_map(|index| index.get("columns")?.as_array()).flatten().chain(properties).collect();
        // The delete sign shows that the lists have the hidden columns.
        let [sign, sequence] = HIDDEN_COLUMNS.map(|hidden| indexed.iter().find(|column| text(column, "name") == hidden));
        let sequence_kind = sequence.map(|column| text(column, "type")).filter(|kind| !kind.is_empty());
        Some(Self {
            columns,
            is_unique: text(data, "keysType") == "UNIQUE_KEYS",
            keeps_duplicates: text(data, "keysType") == "DUP_KEYS",
            has_sequence: sign.map(|_| sequence.is_some()),
            sequence_kind,
        })
    }

    /// The column that SQL means by this name.
    pub(crate) fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name.eq_ignore_ascii_case(name))
    }

    /// The names whose values Doris reads. Empty if the sink does not check names.
    pub(crate) fn known_names(&self, format: RowFormat, config: &Config) -> BTreeSet<String> {
        let is_mapped = if format.is_csv() { config.columns.is_some() } else { config.maps_json() };
        if is_mapped || self.columns.is_empty() || config.unknown_fields == UnknownFields::Ignore {
            return BTreeSet::new();
        }
        let listed = field_names(config.columns.as_deref().unwrap_or_default());
        let marks = config.deleted.iter().flat_map(|mark| [mark.as_str(), DELETE_SIGN]);
        if !listed.is_empty() {
            // Doris then reads the keys as the list spells them (FE `Load.java`, `initColumns`).
            return listed.into_iter().chain(marks).map(str::to_owned).collect();
        }
        let has_hidden = self.is_unique && (format.is_csv() || config.has_header("unique_key_update_mode", "UPDATE_FLEXIBLE_COLUMNS"));
        let hidden =
            HIDDEN_COLUMNS.into_iter().filter(|_| has_hidden).chain(field_names(config.header("hidden_columns").unwrap_or_default()));
        self.columns.iter().map(|column| column.name.as_str()).chain(hidden).chain(marks).map(str::to_owned).collect()
    }

    /// Checks the config against the table, and compares a CSV header or the keys of some JSON records with
    /// it. CSV names become SQL, so their case does not matter.
    pub(crate) fn check(&self, format: RowFormat, given: &[String], config: &Config) -> Result<(), Error> {
        let table = &config.table;
        if self.columns.is_empty() && config.needs_schema() {
            let who = if config.ddl.are_set() {
                "a sink with `create` or `add_columns`"
            } else if config.takes_changes() {
                "a sink with `key`, `deleted` or `version`"
            } else {
                "`unknown_fields: reject`"
            };
            return Err(refused(format!("{who} needs the columns of the table {table}; grant the user SELECT on it")));
        }
        if self.keeps_duplicates && weir_sdk::context::has_updates() {
            return Err(refused(format!(
                "{table} would keep every version of a row; use a table with a UNIQUE KEY, or set the option `updates` to false"
            )));
        }
        if self.is_unique && config.version.is_none() && !config.gives_header("function_column.sequence_col") {
            weir_sdk::log::warn_if_unordered(&format!("table {}.{table}", config.database));
        }
        let known = self.known_names(format, config);
        if known.is_empty() || given.is_empty() {
            return Ok(());
        }
        let is_same = |one: &str, other: &str| if format.is_csv() { one.eq_ignore_ascii_case(other) } else { one == other };
        let is_filled = |column: &str| given.iter().any(|name| is_same(column, name));
        let unknown: Vec<String> = given.iter().filter(|name| !known.iter().any(|column| is_same(column, name))).cloned().collect();
        if format.is_csv() && !unknown.is_empty() {
            return Err(self.unknown_csv_columns(&unknown, given.len(), table));
        }
        let like =
            |key: &String| Some((key.clone(), known.iter().find(|column| column.eq_ignore_ascii_case(key) && !is_filled(column))?.clone()));
        self.report_keys(&unknown, unknown.iter().find_map(like), config)?;
        for column in
            self.columns.iter().filter(|column| column.is_nullable == Some(false) && config.columns.is_none() && !is_filled(&column.name))
        {
            let name = &column.name;
            weir_sdk::info!(
                "nothing in the input fills the column {name} of the table {table}, which is NOT NULL: loads fail unless it has a default"
            );
        }
        Ok(())
    }

    /// Warns about unknown JSON keys. Fails for a key that differs from a column only in case, unless its
    /// record is rejected.
    pub(crate) fn report_keys(&self, unknown: &[String], other_case: Option<(String, String)>, config: &Config) -> Result<(), Error> {
        let (table, rejects) = (&config.table, config.unknown_fields == UnknownFields::Reject);
        if let Some((key, column)) = other_case.filter(|_| !rejects) {
            return Err(refused(format!(
                "the key `{key}` differs from the column `{column}` of the table {table} in case, and Doris would drop its values: rename one of \
                 them, or map it with `load_headers: {{ jsonpaths }}` and `columns`"
            )));
        }
        let effect = if rejects { "the sink rejects the records with" } else { "Doris drops the values of" };
        match (unknown.join(", "), &config.columns) {
            _ if unknown.is_empty() => {}
            (names, Some(_)) => weir_sdk::warn!("`columns` does not name {names}, and {effect} these keys"),
            (names, None) => weir_sdk::warn!("the table {table} has no column {names}, and {effect} these keys; it has {}", self.names()),
        }
        Ok(())
    }

    fn unknown_csv_columns(&self, unknown: &[String], given: usize, table: &str) -> Error {
        let hint = match unknown.iter().any(|name| name.contains([';', '\t', '|'])) {
            true => ". If the fields are not separated by commas, set `separator` at the source",
            false if given == 1 => ". If that is a title above the header, remove it",
            false => "",
        };
        refused(format!(
            "the table {table} has no column {}; it has {}{hint}. Rename the columns in the CSV's header, or name them with `columns` at the \
             source; for a file without a header, write `header: false` there, too. `unknown_fields: ignore` drops such columns",
            unknown.join(", "),
            self.names()
        ))
    }

    fn names(&self) -> String {
        self.columns.iter().map(|column| column.name.as_str()).collect::<Vec<_>>().join(", ")
    }
}
