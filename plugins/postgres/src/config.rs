//! The sink's keys. Users read their doc comments in the schema.

mod url;

use std::collections::BTreeMap;
use std::net::Ipv6Addr;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use weir_sdk::Error;
use weir_sdk::config::Duration;
use weir_sdk::error::refused;
use weir_sdk::table::{DateOrder, DecimalMark, Missing, Options, TimeUnit, Unknown};

use crate::sql::{MAX_NAME_BYTES, name};

const DEFAULT_PORT: u16 = 5432;
const DEFAULT_SCHEMA: &str = "public";

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "PostgreSQL sink", extend("x-weir-needs-fields" = true))]
#[schemars(extend("if" = { "required": ["url"] }, "else" = { "required": ["host", "database", "user"] }))]
#[schemars(example = serde_json::json!({ "host": "db", "database": "shop", "user": "loader", "table": "orders" }))]
pub(crate) struct Config {
    /// A connection URL, such as postgres://user:password@host/database. Other keys replace its parts.
    #[schemars(extend("writeOnly" = true))]
    url: Option<String>,
    /// The name or address of the primary server. Required without `url`.
    #[serde(default)]
    #[schemars(extend("default" = null))]
    pub(crate) host: String,
    /// The server's port.
    #[schemars(extend("default" = DEFAULT_PORT))]
    port: Option<u16>,
    /// The database that holds the table. Required without `url`.
    #[serde(default)]
    #[schemars(extend("default" = null))]
    pub(crate) database: String,
    /// The login. Required without `url`.
    #[serde(default)]
    #[schemars(extend("default" = null))]
    pub(crate) user: String,
    /// The login's password.
    #[schemars(extend("writeOnly" = true))]
    pub(crate) password: Option<String>,
    /// The role that owns the transactions. Set it if logins rotate.
    pub(crate) role: Option<String>,
    /// Encrypt the connections with TLS. Set certificate files under the sink's `grant`.
    #[schemars(extend("default" = false))]
    tls: Option<bool>,
    /// The table's schema.
    #[serde(rename = "schema")]
    #[schemars(extend("default" = DEFAULT_SCHEMA))]
    given_schema: Option<String>,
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
    /// What to do with a record that has no field for a column. default: use the column's default, and
    /// keep the stored value in an upsert.
    #[serde(default)]
    pub(crate) missing_fields: Missing,
    /// What to do with a record that has a field without a written column.
    #[serde(default)]
    pub(crate) unknown_fields: Unknown,
    /// Columns whose numbers may be rounded, and whose times may be cut.
    #[serde(default)]
    pub(crate) round: Vec<String>,
    /// The unit of a number in a date or timestamp column. It counts from 1970 in UTC.
    pub(crate) time_unit: Option<TimeUnit>,
    /// The order of dates such as 01/02/2024. dmy: the day is first. mdy: the month is first.
    pub(crate) date_order: Option<DateOrder>,
    /// The mark before the decimals of numbers in CSV fields and JSON strings. With it, numbers may have
    /// marks between their thousands. comma: 1.234,5. point: 1,234.5.
    pub(crate) decimal_mark: Option<DecimalMark>,
    /// How values of bytea columns are spelled. text: in PostgreSQL's syntax, such as \x00ff.
    #[serde(default)]
    pub(crate) bytea: Bytea,
    /// For staged and upsert: accept a table with triggers. A trigger that fails or skips a row
    /// then blocks the commit until you change the trigger.
    #[serde(default)]
    pub(crate) trust_triggers: bool,
    /// How long a label's row stays in weir.labels. Keep it above the longest outage.
    #[serde(rename = "labels_kept", default = "default_kept_s", deserialize_with = "kept_s")]
    #[schemars(with = "String", extend("default" = "30d"))]
    pub(crate) labels_kept_s: u32,
    /// The `options` of the URL.
    #[serde(skip)]
    pub(crate) server_options: Option<String>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Mode {
    #[default]
    Prepared,
    Staged,
    Upsert,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Bytea {
    #[default]
    Text,
    Base64,
}

fn default_kept_s() -> u32 {
    30 * 24 * 3600
}

fn kept_s<'de, D: Deserializer<'de>>(from: D) -> Result<u32, D::Error> {
    let seconds = Duration::deserialize(from)?.seconds(1..);
    seconds.ok_or_else(|| serde::de::Error::custom("`labels_kept` takes a time from `1s` to `136y`, such as `30d`"))
}

impl Config {
    /// Applies `url`, and checks the keys together.
    pub(crate) fn complete(mut self) -> Result<Self, Error> {
        if let Some(url) = self.url.take() {
            url::apply(&url, &mut self)?;
        }
        if (self.mode == Mode::Upsert) == self.key.is_empty() {
            return Err(refused("`mode: upsert` and `key` go together; set both or neither"));
        }
        if let Some(column) = self.omit.iter().find(|column| self.options().asks_for(column)) {
            return Err(refused(format!("column {column:?} is in `omit`, and also in `columns` or `key`; remove one of them")));
        }
        self.check_names().map(|()| self)
    }

    /// The messages leave out the value, because it may be a URL with a password.
    fn check_names(&self) -> Result<(), Error> {
        let Self { host, database, user, table, .. } = self;
        if [host, database, user].iter().any(|name| name.is_empty()) {
            return Err(refused("the server or the login is missing; set `url`, or `host`, `database` and `user`"));
        }
        if host.starts_with('/') {
            return Err(refused("a plugin cannot use a Unix socket; name the server's TCP address in `host`, such as `localhost`"));
        }
        if host.contains(|mark: char| ":/@=,".contains(mark) || mark.is_whitespace())
            && host.trim_matches(['[', ']']).parse::<Ipv6Addr>().is_err()
        {
            return Err(refused("`host` takes only one name or address; put a port into `port`, and a connection URL into `url`"));
        }
        let names = [("database", &**database), ("user", user), ("schema", self.schema()), ("table", table)];
        for (key, name) in names.into_iter().chain(self.role.as_deref().map(|role| ("role", role))) {
            if name.contains("://") {
                return Err(refused(format!("`{key}` takes only a name; put a connection URL into `url`")));
            }
            // The server would cut a long name, and might then find another object.
            if !(1..=MAX_NAME_BYTES).contains(&name.len()) || name.contains('\0') {
                return Err(refused(format!("`{key}` is not a name in PostgreSQL; write 1 to {MAX_NAME_BYTES} bytes without NUL")));
            }
        }
        Ok(())
    }

    pub(crate) fn port(&self) -> u16 {
        self.port.unwrap_or(DEFAULT_PORT)
    }

    pub(crate) fn tls(&self) -> bool {
        self.tls.unwrap_or_default()
    }

    pub(crate) fn schema(&self) -> &str {
        self.given_schema.as_deref().unwrap_or(DEFAULT_SCHEMA)
    }

    pub(crate) fn options(&self) -> Options<'_> {
        let Self { key, columns, omit, round, .. } = self;
        Options { table: self.relation(), key, columns, omit, round, missing: self.missing_fields, unknown: self.unknown_fields }
    }

    /// The table's full name, quoted for SQL.
    pub(crate) fn relation(&self) -> String {
        format!("{}.{}", name(self.schema()), name(&self.table))
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn config(more: &str) -> Result<Config, Error> {
        let config: Config = weir_sdk::config::parse(&format!(r#"{{{more} "host":"h","database":"d","user":"u","table":"a\".b"}}"#))?;
        config.complete()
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
