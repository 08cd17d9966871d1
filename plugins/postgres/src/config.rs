//! The sink's config keys. Users read their doc comments in the schema.

mod url;

use schemars::JsonSchema;
use serde::Deserialize;
use weir_sdk::Error;
use weir_sdk::table::{Mode, Product, Server, SqlKeys, libpq_variables};
use weir_table::bytes::{Decoder, Spelling};
use weir_table::zone::TableZone;
use weir_table::{Missing, TableOptions, model};

use crate::sql::{MAX_NAME_BYTES, name};

const PRODUCT: Product = Product {
    name: "PostgreSQL",
    schemes: &["postgres", "postgresql"],
    max_name_bytes: MAX_NAME_BYTES,
};
const DEFAULT_PORT: u16 = 5432;
const DEFAULT_SCHEMA: &str = "public";

#[derive(Deserialize, JsonSchema)]
#[schemars(deny_unknown_fields)]
#[schemars(extend("x-weir-checks-replay" = true, "x-weir-removed" = { "bytea": "rename it to `binary`" }))]
#[schemars(extend("x-weir-checks-config" = true, "x-weir-reach" = { "database_port": 5432 }))]
#[schemars(extend("x-weir-first-config" = { "url": "postgres://loader:${DB_PASSWORD}@localhost/shop", "table": "NAME" }))]
#[schemars(extend("x-weir-url" = {
    "config": { "url": "URL", "password": "PASSWORD", "table": "TABLE", "mode": "staged", "create": true, "time_zone": "server" }, "renames": "columns",
    "upsert": { "mode": "upsert", "key": "KEY" }, "other_headers": { "add_columns": true, "missing_fields": "set_null" },
}))]
#[schemars(extend("x-weir-transaction-limit" = {
    "error": "max_prepared_transactions", "name": "PostgreSQL's `max_prepared_transactions`",
}))]
#[schemars(title = "PostgreSQL sink", extend("x-weir-needs-fields" = true))]
#[schemars(extend("if" = { "required": ["url"] }, "else" = { "required": ["host", "database", "user"] }))]
#[schemars(example = serde_json::json!({ "host": "db", "database": "shop", "user": "loader", "table": "orders" }))]
pub(crate) struct Config {
    #[serde(flatten)]
    pub(crate) server: Server<DEFAULT_PORT>,
    /// The role that owns the transactions. Set it if you rotate database users.
    pub(crate) role: Option<String>,
    /// The table's schema.
    #[serde(rename = "schema")]
    #[schemars(extend("default" = DEFAULT_SCHEMA))]
    given_schema: Option<String>,
    #[serde(flatten)]
    pub(crate) sql: SqlKeys,
    #[serde(flatten)]
    pub(crate) options: TableOptions,
    /// The zone that follows from `time_zone` and the server's own zone.
    #[serde(skip)]
    pub(crate) zone: TableZone,
    /// How the values for bytea columns are encoded. text: in PostgreSQL's syntax, such as \x00ff.
    /// The default is base64 with `deleted`, `create` or `add_columns`, and text otherwise.
    binary: Option<Spelling>,
    /// The `options` of the URL.
    #[serde(skip)]
    pub(crate) server_options: Option<String>,
    /// Whether the URL or the environment has `channel_binding=require`.
    #[serde(skip)]
    pub(crate) binds_channel: bool,
}

impl Config {
    /// Applies `url`, and checks the keys together.
    pub(crate) fn complete(mut self) -> Result<Self, Error> {
        url::apply(&mut self, &libpq_variables())?;
        self.options.complete(self.sql.mode == Mode::Upsert)?;
        self.binary = self
            .binary
            .or(self.options.ddl.are_set().then_some(Spelling::Base64));
        let role = self.role.as_deref().map(|role| ("role", role));
        self.server.check(
            &PRODUCT,
            [("schema", self.schema()), ("table", &self.sql.table)]
                .into_iter()
                .chain(role),
        )?;
        Ok(self)
    }

    pub(crate) fn schema(&self) -> &str {
        self.given_schema.as_deref().unwrap_or(DEFAULT_SCHEMA)
    }

    pub(crate) fn for_keeper(&self, setup: &weir_sdk::Setup) -> model::Options {
        let binary = self.binary.unwrap_or(Spelling::Base64);
        self.options
            .for_keeper(self.relation(), Some(binary), setup)
    }

    pub(crate) fn bytes(&self) -> Option<Decoder> {
        Decoder::new(self.binary, &self.options.keys)
    }

    /// Whether rows reach the table through a staging table.
    pub(crate) fn stages(&self) -> bool {
        self.sql.mode != Mode::Prepared
    }

    /// Whether a missing field leaves the stored value.
    pub(crate) fn keeps_missing(&self) -> bool {
        self.sql.mode == Mode::Upsert && self.options.keys.missing_fields == Missing::Default
    }

    /// The table's full name, quoted for SQL.
    pub(crate) fn relation(&self) -> String {
        format!("{}.{}", name(self.schema()), name(&self.sql.table))
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn config(more: &str) -> Result<Config, Error> {
        let config: Config = weir_sdk::config::parse(&format!(
            r#"{{{more} "host":"h","database":"d","user":"u","table":"a\".b"}}"#
        ))?;
        config.complete()
    }

    #[test]
    fn names_stay_text_and_contradictions_are_refused() {
        assert_eq!(
            config("").map(|config| config.relation()),
            Ok(r#""public"."a"".b""#.into())
        );
        assert!(config(r#""deleted":false,"#).is_ok());
        for bad in [
            r#""key":["a"],"#,
            r#""deleted":"a","#,
            r#""version":"a","#,
            r#""mode":"upsert","deleted":true,"#,
            r#""mode":"upsert","version":"a","omit":["a"],"#,
            r#""role":"","#,
            r#""labels_kept":"0s","#,
            r#""omit":["a"],"columns":{"a":"b"},"#,
        ] {
            assert!(config(bad).is_err(), "{bad}");
        }
    }
}
