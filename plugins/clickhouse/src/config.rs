//! The sink's keys. Users read their doc comments in the schema.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;
use weir_http_sender::Http;
use weir_sdk::error::refused;
use weir_sdk::{Error, Format, Setup};
use weir_table::TableOptions;

use crate::row_binary;

pub(crate) const TOKEN: &str = "insert_deduplication_token";
const CHECKS_TYPES: &str = "input_format_with_types_use_header";
/// A user's profile must not turn off deduplication, hide an error, or cut a part into several
/// blocks. The sink sets those that the server has.
pub(crate) const SETTINGS: [(&str, &str); 18] = [
    ("async_insert", "0"),
    ("insert_deduplicate", "1"),
    ("deduplicate_insert", "enable"),
    ("deduplicate_blocks_in_dependent_materialized_views", "1"),
    ("materialized_views_ignore_errors", "0"),
    ("input_format_allow_errors_num", "0"),
    ("input_format_allow_errors_ratio", "0"),
    ("input_format_parallel_parsing", "0"),
    ("input_format_with_names_use_header", "1"),
    // The sink sends only the columns that it knows, so another name means that the table has changed.
    ("input_format_skip_unknown_fields", "0"),
    ("input_format_column_name_matching_mode", "match_case"),
    ("max_insert_block_size", "1048449"),
    ("max_insert_block_size_bytes", "0"),
    ("min_insert_block_size_rows", "1048449"),
    ("min_insert_block_size_bytes", "268402944"),
    ("date_time_input_format", "best_effort"),
    ("date_time_overflow_behavior", "throw"),
    // As older versions do. Otherwise milliseconds land in the year 9999.
    ("input_format_read_datetime_number_as_raw_value", "1"),
];

#[derive(Deserialize, JsonSchema)]
#[schemars(deny_unknown_fields)]
#[schemars(extend("x-weir-checks-config" = true, "x-weir-reach" = { "http": ["/url"] }))]
#[schemars(extend("x-weir-first-config" = {
    "url": "http://localhost:8123", "table": "NAME", "user": "default", "password": "${CLICKHOUSE_PASSWORD}", "time_zone": "server",
}))]
#[schemars(extend("x-weir-url" = {
    "config": { "url": "SERVER", "database": "DATABASE", "user": "USER", "password": "PASSWORD", "table": "TABLE", "create": true, "time_zone": "server" },
    "ports": [8123, 8443],
}))]
#[schemars(extend("x-weir-checks-replay" = true, "x-weir-changes" = { "optional": true, "whole_rows": true }))]
#[schemars(extend("x-weir-removed" = {
    "order_by": "rename it to `sort_by`",
    "exact": "remove it, because the sink checks every value; list the columns that may lose digits in `round`",
}))]
#[schemars(title = "ClickHouse sink", extend("x-weir-needs-fields" = true))]
pub(crate) struct Config {
    /// The URL of the server's HTTP interface. You can add ClickHouse settings as query parameters.
    #[schemars(extend("examples" = ["https://clickhouse:8443"]))]
    url: String,
    /// The exact name of the table, without its database and without quotes.
    #[schemars(extend("examples" = ["orders"]))]
    pub(crate) table: String,
    /// The database that contains the table. The default is the user's default database.
    pub(crate) database: Option<String>,
    /// The ClickHouse user.
    user: Option<String>,
    /// The user's password.
    #[schemars(extend("writeOnly" = true))]
    password: Option<String>,
    #[serde(flatten)]
    pub(crate) options: TableOptions,
    /// For a new table: the columns of its sorting key (ORDER BY). The default is the key in the
    /// records' types.
    #[serde(default)]
    pub(crate) sort_by: Vec<String>,
    /// The maximum number of records in one insert.
    #[schemars(range(min = 1, max = 65536), extend("default" = 65536))]
    max_records: Option<u32>,
    /// The timeout for one request. It must be shorter than the sink's `limits.call`.
    #[schemars(extend("default" = "30s"))]
    timeout: Option<String>,
    /// How long a replicated table remembers an insert for deduplication. The pipeline stops
    /// before it would retry an older insert.
    #[schemars(extend("examples" = ["1h"]))]
    keys_kept: Option<String>,
}

impl Config {
    /// Whether the table keeps one row for each key.
    pub(crate) fn is_keyed(&self) -> bool {
        self.options.takes_changes()
    }

    /// The field that marks a record as a delete.
    pub(crate) fn deleted(&self) -> Option<&str> {
        self.options.keys.deleted.field()
    }

    /// For queries.
    pub(crate) fn reader(&self, setup: &Setup) -> Result<Http, Error> {
        let mut own = SETTINGS.iter().map(|(name, _)| *name).chain(["query"]);
        match own.find(|name| {
            ['?', '&']
                .iter()
                .any(|mark| self.url.contains(&format!("{mark}{name}=")))
        }) {
            Some(name) => Err(refused(format!(
                "`url` has `{name}`, which the sink sets itself; remove it"
            ))),
            None => self.open(&self.url, false, setup),
        }
    }

    /// For inserts in the format of the input. `known` are the names of the server's settings.
    pub(crate) fn text_inserter(
        &self,
        relation: &str,
        known: &[String],
        setup: &Setup,
    ) -> Result<Http, Error> {
        let format = match setup.input.format {
            Format::Json => "JSONEachRow",
            Format::Csv => "CSVWithNames",
            Format::Lines | Format::Opaque => {
                return Err(refused(
                    "the sink needs fields; set the source's `format` to `json` or `csv`",
                ));
            }
        };
        self.inserter(relation, format, known_settings(known), setup)
    }

    /// For inserts in RowBinary. The server must refuse a header that does not fit the table, so
    /// this is `None` if `url` changes that check. Options for the spelling of values need text, too.
    pub(crate) fn binary_inserter(
        &self,
        relation: &str,
        known: &[String],
        setup: &Setup,
    ) -> Result<Option<Http>, Error> {
        let keys = &self.options.keys;
        let has_spelling = keys.time_unit.is_some() || keys.decimal_mark.is_some();
        if setup.input.format != Format::Json || has_spelling || self.url.contains(CHECKS_TYPES) {
            return Ok(None);
        }
        let settings = known_settings(known).chain([(CHECKS_TYPES, "1")]);
        self.inserter(relation, row_binary::FORMAT, settings, setup)
            .map(Some)
    }

    fn inserter(
        &self,
        relation: &str,
        format: &str,
        settings: impl Iterator<Item = (&'static str, &'static str)>,
        setup: &Setup,
    ) -> Result<Http, Error> {
        let mark = if self.url.contains('?') { '&' } else { '?' };
        let statement = format!("INSERT INTO {relation} FORMAT {format}");
        let mut url = format!(
            "{}{mark}query={}",
            self.url,
            utf8_percent_encode(&statement, NON_ALPHANUMERIC)
        );
        url.extend(settings.map(|(name, value)| format!("&{name}={value}")));
        self.open(&url, true, setup)
    }

    fn open(&self, url: &str, splits: bool, setup: &Setup) -> Result<Http, Error> {
        let user = self
            .user
            .as_deref()
            .or(self.password.as_ref().map(|_| "default"));
        let login = [
            ("X-ClickHouse-User", user),
            ("X-ClickHouse-Key", self.password.as_deref()),
        ];
        let headers: serde_json::Value = login
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?)))
            .collect();
        let keys = json!({
            "url": url, "headers": headers, "key": { "query": TOKEN }, "chunked": true, "split": splits, "reject": [413],
            "max_records": self.max_records.unwrap_or(65_536), "max_bytes": "4MiB", "timeout": self.timeout, "keys_kept": self.keys_kept,
        });
        Http::new(weir_sdk::config::parse(&keys.to_string())?, setup)
    }
}

/// Those of [`SETTINGS`] whose names are `known`.
fn known_settings(known: &[String]) -> impl Iterator<Item = (&'static str, &'static str)> {
    let is_known = |(name, _): &(&str, &str)| known.iter().any(|known| known == name);
    SETTINGS.into_iter().filter(is_known)
}
