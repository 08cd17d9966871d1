//! Writes the `CREATE TABLE` statement for the key `create`.

use std::collections::BTreeMap;

use serde_json::json;
use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_table::model;

use crate::client::messages::warn_once;
use crate::client::statement::{quote_literal, quote_name, quote_names};
use crate::config::keys::Partitions;
use crate::config::layout::TableLayout;
use crate::table::ddl::builder::{DdlBuilder, declare_all, from_model};
use crate::table::definition::DorisColumn;

const NEEDS_VERSION: &str = "a new CDC table needs a sequence column; add `metadata: { version: \
                             __version }` to the source, and `version: __version` to the sink";

const HOURLY_PARTITIONS: &str = "with `unit: hour` in `partition_by`, the table reaches Doris's \
                                 default limit of 2,000 automatic partitions after 83 days; drop \
                                 old partitions, or raise the frontend's `max_auto_partition_num`";

impl DdlBuilder {
    /// The `CREATE TABLE` statement for the columns and the key of `table`.
    pub(super) fn new_table(&self, table: &model::Table) -> Result<String, Error> {
        let layout = &self.config.layout;
        let mut columns: Vec<_> = table.columns.iter().map(from_model).collect();
        self.check(&columns, &table.key).map_err(refused)?;
        let key = if table.key.is_empty() {
            layout.sort_key(&columns)
        } else {
            table.key.clone()
        };
        let (mut clauses, switch) = match (table.key.is_empty(), key.is_empty()) {
            (false, _) => (
                vec![format!("UNIQUE KEY({})", quote_names(&key))],
                Some("enable_unique_key_merge_on_write"),
            ),
            (true, false) => (vec![format!("DUPLICATE KEY({})", quote_names(&key))], None),
            (true, true) => (Vec::new(), Some("enable_duplicate_without_keys_by_default")),
        };
        if let Some(Partitions { column, unit }) = &layout.partition_by {
            if json!(unit) == "hour" {
                warn_once(HOURLY_PARTITIONS.to_owned());
            }
            for own in &mut columns {
                if own.name == *column {
                    own.is_nullable = Some(false);
                }
            }
            clauses.push(format!(
                "AUTO PARTITION BY RANGE(date_trunc({}, {}))()",
                quote_name(column),
                json!(unit)
            ));
        }
        clauses.push(layout.distribution(&table.key));
        let mut properties: BTreeMap<_, _> = switch
            .into_iter()
            .chain(["light_schema_change"])
            .map(|switch| (switch, "true"))
            .collect();
        if self.config.updates_flexible_columns() {
            properties.insert("enable_unique_key_skip_bitmap_column", "true");
        }
        for (key, value) in &layout.properties {
            properties.insert(key, value);
        }
        if let Some(version) = &self.config.options.keys.version {
            properties.insert("function_column.sequence_col", version);
        }
        let properties: Vec<_> = properties
            .iter()
            .map(|(key, value)| format!("{} = {}", quote_literal(key), quote_literal(value)))
            .collect();
        Ok(format!(
            "CREATE TABLE {} (\n  {}\n) {}\nPROPERTIES ({})",
            self.target(),
            declare_all(columns, &key).join(",\n  "),
            clauses.join(" "),
            properties.join(", ")
        ))
    }

    /// Checks that Doris would accept the columns that `partition_by`, `distribute_by`, `sort_by`
    /// and `version` name. The error says which of these keys to change.
    fn check(&self, columns: &[DorisColumn], unique_key: &[String]) -> Result<(), String> {
        let TableLayout {
            partition_by,
            distribute_by,
            sort_by,
            ..
        } = &self.config.layout;
        if self.config.deleted().is_some() && self.config.options.keys.version.is_none() {
            return Err(NEEDS_VERSION.to_owned());
        }
        let named = [
            (
                "partition_by",
                partition_by
                    .iter()
                    .map(|partitions| &partitions.column)
                    .collect(),
            ),
            ("distribute_by", Vec::from_iter(distribute_by)),
            ("sort_by", Vec::from_iter(sort_by)),
            ("version", Vec::from_iter(&self.config.options.keys.version)),
        ];
        for (key, name) in named
            .iter()
            .flat_map(|(key, names)| names.iter().map(|name| (*key, *name)))
        {
            let Some(DorisColumn { kind, .. }) = columns.iter().find(|column| column.name == *name)
            else {
                return Err(format!(
                    "the records have no type for {name:?}; correct `{key}`, or declare it under \
                     `types`"
                ));
            };
            let is_time = matches!(kind.base(), "DATE" | "DATETIME");
            let needed = match key {
                "version" if !is_time && !kind.is_integer() => "an integer or a time",
                "partition_by" if !is_time => "a date or a timestamp",
                "sort_by" | "distribute_by" if !kind.can_be_key() => {
                    "an integer, a decimal, a time or a text"
                }
                "partition_by" | "distribute_by"
                    if !unique_key.is_empty() && !unique_key.contains(name) =>
                {
                    "a column of the unique key"
                }
                _ => continue,
            };
            return Err(format!(
                "Doris needs {needed} for `{key}`, and {name:?} is not one; choose another column"
            ));
        }
        Ok(())
    }
}

impl TableLayout {
    /// The sort key of a table without a unique key: `sort_by`, or else the partition column, or
    /// else the first column whose type Doris allows in a key.
    fn sort_key(&self, columns: &[DorisColumn]) -> Vec<String> {
        match &self.partition_by {
            _ if !self.sort_by.is_empty() => self.sort_by.clone(),
            Some(partitions) => vec![partitions.column.clone()],
            None => columns
                .iter()
                .filter(|column| column.kind.can_be_key())
                .map(|column| column.name.clone())
                .take(1)
                .collect(),
        }
    }

    /// The clause `DISTRIBUTED BY`, which assigns rows to buckets.
    fn distribution(&self, unique_key: &[String]) -> String {
        let hashed = if self.distribute_by.is_empty() {
            unique_key
        } else {
            &self.distribute_by
        };
        let rule = if hashed.is_empty() {
            "RANDOM".to_owned()
        } else {
            format!("HASH({})", quote_names(hashed))
        };
        format!(
            "DISTRIBUTED BY {rule} BUCKETS {}",
            self.buckets
                .map_or("AUTO".to_owned(), |count| count.to_string())
        )
    }
}
