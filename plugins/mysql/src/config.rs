//! The sink's options. Users read their doc comments in the schema.

mod url;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use weir_sdk::Error;
use weir_sdk::table::{Mode, Product, Server, SqlKeys};
use weir_table::bytes::{Decoder, Spelling};
use weir_table::zone::TableZone;
use weir_table::{Missing, TableOptions, model};

use crate::sql::name;

/// A name has up to 64 characters of three bytes. The server refuses a longer one.
pub(crate) const PRODUCT: Product = Product {
    name: "MySQL",
    schemes: &["mysql", "mariadb", "mysql2"],
    max_name_bytes: 192,
};
const DEFAULT_PORT: u16 = 3306;

#[derive(Deserialize, JsonSchema)]
#[schemars(deny_unknown_fields)]
#[schemars(extend("x-weir-checks-replay" = true))]
#[schemars(extend("x-weir-checks-config" = true, "x-weir-reach" = { "database_port": 3306 }))]
#[schemars(extend("x-weir-first-config" = { "url": "mysql://loader:${DB_PASSWORD}@localhost/shop", "table": "NAME" }))]
#[schemars(extend("x-weir-url" = {
    "config": { "url": "URL", "password": "PASSWORD", "table": "TABLE", "mode": "staged", "create": true, "time_zone": "server" }, "renames": "columns",
    "upsert": { "mode": "upsert", "key": "KEY" }, "other_headers": { "add_columns": true, "missing_fields": "set_null" },
}))]
#[schemars(title = "MySQL sink", extend("x-weir-needs-fields" = true))]
#[schemars(extend("if" = { "required": ["url"] }, "else" = { "required": ["host", "database", "user"] }))]
#[schemars(example = serde_json::json!({ "host": "db", "database": "shop", "user": "loader", "table": "orders" }))]
pub(crate) struct Config {
    #[serde(flatten)]
    pub(crate) server: Server<DEFAULT_PORT>,
    /// Without `tls: true`: encrypt the password with a key or a certificate that the server sends,
    /// and that nobody vouches for. An attacker who impersonates the server could then read the
    /// password.
    #[schemars(extend("default" = false))]
    trust_server_key: Option<bool>,
    #[serde(flatten)]
    pub(crate) sql: SqlKeys,
    #[serde(flatten)]
    pub(crate) options: TableOptions,
    /// The zone that follows from `time_zone` and the server's own zone.
    #[serde(skip)]
    pub(crate) zone: TableZone,
    /// How the values for BINARY, VARBINARY and BLOB columns are encoded. text: the sink stores the
    /// field's bytes unchanged. The default is base64 with `deleted`, `create` or `add_columns`,
    /// and text otherwise.
    binary: Option<Spelling>,
    /// Accept a server that confirms a commit before it is on disk. A crash of the server can then
    /// lose records, unless its storage prevents that.
    #[serde(default)]
    pub(crate) trust_durability: bool,
    /// Write rows without checking foreign keys. Use this for CDC copies of tables whose changes do
    /// not arrive together. Deletes then do not cascade.
    #[serde(default)]
    pub(crate) ignore_foreign_keys: bool,
    /// For `upsert`: let keys share a row if their column's collation treats them as equal, such as
    /// `a` and `A`. By default, the sink rejects a record whose key finds the row of another key.
    #[serde(default)]
    pub(crate) keys_by_collation: bool,
    /// The time zone that defaults and triggers see.
    #[serde(default)]
    pub(crate) defaults_zone: Zone,
    /// Whether `url` has `ssl-mode=VERIFY_CA`.
    #[serde(skip)]
    pub(crate) verifies_only_authority: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Zone {
    #[default]
    Server,
    Utc,
}

impl Config {
    /// Applies `url`, and checks that the options fit together.
    pub(crate) fn complete(mut self) -> Result<Self, Error> {
        url::apply(&mut self)?;
        self.options.complete(self.sql.mode == Mode::Upsert)?;
        self.binary = self
            .binary
            .or(self.options.ddl.are_set().then_some(Spelling::Base64));
        self.server
            .check(&PRODUCT, [("table", self.sql.table.as_str())])?;
        Ok(self)
    }

    pub(crate) fn trusts_server_key(&self) -> bool {
        self.trust_server_key.unwrap_or_default()
    }

    pub(crate) fn for_keeper(&self, setup: &weir_sdk::Setup) -> model::Options {
        let binary = self.binary.unwrap_or(Spelling::Base64);
        self.options
            .for_keeper(self.relation(), Some(binary), setup)
    }

    pub(crate) fn bytes(&self) -> Option<Decoder> {
        Decoder::new(self.binary, &self.options.keys)
    }

    pub(crate) fn stages(&self) -> bool {
        self.sql.mode != Mode::Prepared
    }

    /// Whether a missing field leaves the stored value.
    pub(crate) fn keeps_missing(&self) -> bool {
        self.sql.mode == Mode::Upsert && self.options.keys.missing_fields == Missing::Default
    }

    /// The table's full name, quoted for SQL.
    pub(crate) fn relation(&self) -> String {
        format!("{}.{}", name(&self.server.database), name(&self.sql.table))
    }

    /// Identifies the target by its address, because the server's own id changes in a failover.
    pub(crate) fn target(&self) -> String {
        format!(
            "mysql://{}:{}/{}/{}",
            self.server.host.to_lowercase(),
            self.server.port(),
            self.server.database,
            self.sql.table
        )
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn config(keys: &str) -> Result<Config, Error> {
        weir_sdk::config::parse::<Config>(&format!(r#"{{"table":"a`.b",{keys}}}"#))?.complete()
    }

    #[test]
    fn names_stay_text() {
        assert_eq!(
            config(r#""url":"mysql://u@h/d%60""#).map(|config| config.relation()),
            Ok("`d```.`a``.b`".into())
        );
    }
}
