//! The sink's keys. Users read their doc comments in the schema.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use weir_sdk::Error;
use weir_sdk::config::Duration;
use weir_sdk::error::refused;
use weir_sdk::table::{Missing, Options, Unknown};

use crate::sql::{MAX_NAME_BYTES, name};

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "PostgreSQL sink")]
pub(crate) struct Config {
    /// The name or address of the primary server.
    pub(crate) host: String,
    /// The server's port.
    #[serde(default = "default_port")]
    pub(crate) port: u16,
    /// The database that holds the table.
    pub(crate) database: String,
    /// The login.
    pub(crate) user: String,
    /// The login's password.
    #[schemars(extend("writeOnly" = true))]
    pub(crate) password: Option<String>,
    /// The role that owns the transactions. Set it if logins rotate.
    pub(crate) role: Option<String>,
    /// Encrypt the connections with TLS. Set certificate files under the sink's `grant`.
    #[serde(default)]
    pub(crate) tls: bool,
    /// The table's schema.
    #[serde(default = "default_schema")]
    pub(crate) schema: String,
    /// The table's exact name, without schema and quotes. It must exist.
    pub(crate) table: String,
    /// prepared: insert in prepared transactions. staged: insert through a staging table. upsert:
    /// insert or update by `key`, through a staging table.
    #[serde(default)]
    pub(crate) mode: Mode,
    /// For upsert: the columns of a unique index.
    #[serde(default)]
    pub(crate) key: Vec<String>,
    /// Maps a column to the JSON field or CSV column that fills it. By default, their names match.
    #[serde(default)]
    pub(crate) columns: BTreeMap<String, String>,
    /// Columns that are not written, and so get their defaults.
    #[serde(default)]
    pub(crate) omit: Vec<String>,
    /// What to do with a record that has no field for a column.
    #[serde(default)]
    pub(crate) missing_fields: Missing,
    /// What to do with a record that has a field without a written column.
    #[serde(default)]
    pub(crate) unknown_fields: Unknown,
    /// For staged and upsert: accept a table with triggers. A trigger that fails or skips a row
    /// blocks the commit until you change the trigger.
    #[serde(default)]
    pub(crate) trust_triggers: bool,
    /// How long a label's row stays in weir.labels. Keep it above the longest outage.
    #[serde(rename = "labels_kept", default = "default_kept_s", deserialize_with = "kept_s")]
    #[schemars(with = "String", extend("default" = "30d"))]
    pub(crate) labels_kept_s: u32,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Mode {
    #[default]
    Prepared,
    Staged,
    Upsert,
}

fn default_port() -> u16 {
    5432
}

fn default_schema() -> String {
    "public".into()
}

fn default_kept_s() -> u32 {
    30 * 24 * 3600
}

fn kept_s<'de, D: Deserializer<'de>>(from: D) -> Result<u32, D::Error> {
    let seconds = Duration::deserialize(from)?.seconds(1..);
    seconds.ok_or_else(|| serde::de::Error::custom("`labels_kept` takes a time from `1s` to `136y`, such as `30d`"))
}

impl Config {
    pub(crate) fn check(&self) -> Result<(), Error> {
        if (self.mode == Mode::Upsert) == self.key.is_empty() {
            return Err(refused("`mode: upsert` and `key` go together; set both or neither"));
        }
        if let Some(column) = self.omit.iter().find(|column| self.options().asks_for(column)) {
            return Err(refused(format!("column {column:?} is in `omit`, and also in `columns` or `key`; remove one of them")));
        }
        // The server would cut a long name, and might then find another object.
        let mut names = [&self.database, &self.user, &self.schema, &self.table].into_iter().chain(&self.role);
        match names.find(|name| !(1..=MAX_NAME_BYTES).contains(&name.len()) || name.contains('\0')) {
            Some(name) => Err(refused(format!("{name:?} is not a name in PostgreSQL; write 1 to {MAX_NAME_BYTES} bytes without NUL"))),
            None => Ok(()),
        }
    }

    pub(crate) fn options(&self) -> Options<'_> {
        let Self { key, columns, omit, .. } = self;
        Options { table: self.relation(), key, columns, omit, missing: self.missing_fields, unknown: self.unknown_fields }
    }

    /// The table's full name, quoted for SQL.
    pub(crate) fn relation(&self) -> String {
        format!("{}.{}", name(&self.schema), name(&self.table))
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn config(more: &str) -> Result<Config, Error> {
        let config: Config = weir_sdk::config::parse(&format!(r#"{{{more} "host":"h","database":"d","user":"u","table":"a\".b"}}"#))?;
        config.check().map(|()| config)
    }

    #[test]
    fn names_stay_text_and_contradictions_are_refused() {
        assert_eq!(config("").map(|config| config.relation()), Ok(r#""public"."a"".b""#.into()));
        for bad in
            [r#""mode":"upsert","#, r#""key":["a"],"#, r#""role":"","#, r#""labels_kept":"0s","#, r#""omit":["a"],"columns":{"a":"b"},"#]
        {
            assert!(config(bad).is_err(), "{bad}");
        }
    }
}
