//! The sink's config. It is checked before any file is touched.

use std::fmt;

use schemars::JsonSchema;
use serde::Deserialize;
use weir_sdk::config::Duration;
use weir_sdk::files::{Keys, Settings, Template};

use crate::error::Error;
use crate::name::Prefix;
use crate::transaction;

/// An idle sink looks at its queue once in each interval.
const MIN_ROLL_INTERVAL_MS: u32 = 100;
const MAX_ROLL_INTERVAL_MS: u32 = 24 * 60 * 60 * 1_000;
const NO_ROLLS: &str = "roll_interval concatenates files, which would corrupt Parquet files; \
                        remove it, and set a long `checkpoint.interval` such as 5m instead";

/// The checked config.
#[derive(Debug, Clone)]
pub struct Config {
    /// Where to write.
    pub directory: Directory,
    /// The start of the final names. None if `prefix` has date parts or fields.
    pub prefix: Option<Prefix>,
    /// The names and the contents of the files.
    pub files: Settings,
    /// How long committed records stay hidden, so that several epochs share a file.
    pub roll_interval_ms: Option<u32>,
}

/// The config as it is written. Users read the doc comments of its keys in the schema.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("x-weir-checks-config" = true, "x-weir-reach" = { "folder": "directory" }))]
#[schemars(extend("x-weir-first-config" = { "directory": "./out", "prefix": "NAME" }))]
#[schemars(extend("x-weir-url" = { "config": { "directory": "PATH", "prefix": "NAME", "format": "SCHEME" }, "other_headers": {} }))]
#[schemars(title = "Config of the file sink", extend("x-weir-needs-fields" = { "format": "parquet" }))]
#[schemars(extend("x-weir-dated-names" = { "template": "prefix", "time": "time_field", "zone": "zone" }))]
pub struct Raw {
    /// The folder to write into. If you set `grant`, write the path under which the plugin sees a
    /// granted folder, or a folder inside it. The folder must exist, because a missing folder often
    /// means a missing mount.
    #[schemars(length(max = 1024), pattern(r"^/+(([^/.]|\.[^/.]|\.\.[^/])[^/]*(/+|$))*$"), extend("examples" = ["/out", "/out/orders"]))]
    directory: String,
    /// The start of each file's name: `<prefix>-<label>.<extension>`. With date parts such as `%Y`
    /// or fields such as `{country}`, it is a template and may have folders. Give each
    /// sink in a folder its own prefix.
    #[schemars(pattern("^[A-Za-z0-9_][A-Za-z0-9_.-]{0,99}$|[%{]"), extend("examples" = ["orders", "dt=%Y-%m-%d/country={country}/orders"]))]
    prefix: String,
    #[serde(flatten)]
    files: Keys,
    /// Keep committed records hidden for this long, and then publish the records of all epochs and
    /// lanes together, in fewer and larger files. The range is 100ms to 24h. By default, each
    /// commit publishes its own files. Parquet does not support this option.
    #[schemars(extend("examples" = ["10m"]))]
    roll_interval: Option<Duration>,
}

impl Raw {
    pub(crate) fn parse(json: &str) -> Result<Self, Error> {
        serde_json::from_slice(json.as_bytes()).map_err(|error| Error::Config(error.to_string()))
    }
}

impl Config {
    /// Reads the JSON object that `open` receives.
    pub fn parse(json: &str) -> Result<Self, Error> {
        Self::check(Raw::parse(json)?)
    }

    pub(crate) fn check(raw: Raw) -> Result<Self, Error> {
        let (prefix, template) = prefix(&raw.prefix)?;
        let files = raw.files.check(template)?;
        if files.is_parquet() && raw.roll_interval.is_some() {
            return Err(Error::Config(NO_ROLLS.to_owned()));
        }
        Ok(Self {
            directory: checked(
                "directory",
                &raw.directory,
                Directory::parse(&raw.directory),
            )?,
            prefix,
            files,
            roll_interval_ms: raw.roll_interval.as_ref().map(interval_ms).transpose()?,
        })
    }

    /// The size of the batches to ask for.
    pub fn batch_bytes(&self) -> u32 {
        if self.files.is_parquet() {
            Settings::LARGE_BATCH_BYTES
        } else {
            transaction::BUFFER_BYTES as u32
        }
    }
}

/// Reads the `prefix` key. A fixed prefix is also a template.
fn prefix(text: &str) -> Result<(Option<Prefix>, Template), Error> {
    let invalid = |reason: &str| Error::Config(format!("prefix cannot be {text:?}: {reason}"));
    let fixed = if text.contains(['%', '{']) {
        None
    } else if text.contains('/') {
        return Err(invalid(
            "a prefix may contain folders only if it also has a date part or a field; put a fixed \
             folder into `directory`",
        ));
    } else {
        Some(checked("prefix", text, Prefix::parse(text))?)
    };
    Ok((
        fixed,
        Template::parse(text).map_err(|reason| invalid(&reason))?,
    ))
}

fn interval_ms(interval: &Duration) -> Result<u32, Error> {
    let invalid = || {
        Error::Config(format!(
            "roll_interval cannot be {:?}: write a time from 100ms to 24h, for example 10m",
            interval.0
        ))
    };
    interval
        .ms(MIN_ROLL_INTERVAL_MS..=MAX_ROLL_INTERVAL_MS)
        .ok_or_else(invalid)
}

fn checked<T>(key: &str, text: &str, parsed: Option<T>) -> Result<T, Error> {
    parsed.ok_or_else(|| {
        Error::Config(format!(
            "{key} cannot be {text:?}; `weir plugins inspect` shows the allowed values"
        ))
    })
}

/// A normalised absolute path, as the plugin sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Directory(String);

impl Directory {
    /// Returns none if the path is relative or has a `.` or `..` part. Drops extra slashes.
    pub fn parse(text: &str) -> Option<Self> {
        let parts = || text.split('/').filter(|part| !part.is_empty());
        if !text.starts_with('/') || parts().any(|part| matches!(part, "." | "..")) {
            return None;
        }
        let joined: String = parts().flat_map(|part| ["/", part]).collect();
        Some(Self(if joined.is_empty() {
            "/".to_owned()
        } else {
            joined
        }))
    }

    /// The relative path from a granted folder to this one, or none if this one is outside it.
    pub fn inside(&self, granted: &str) -> Option<String> {
        let granted = Self::parse(granted)?.0;
        let rest = self.0.strip_prefix(granted.trim_end_matches('/'))?;
        (rest.is_empty() || rest.starts_with('/')).then(|| rest.trim_start_matches('/').to_owned())
    }

    /// The host stores this name with each transaction. It must never change, so it leaves out the
    /// marker's id, which does not exist before the first transaction.
    pub fn target(&self) -> String {
        format!("file:{self}")
    }
}

impl fmt::Display for Directory {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]
    use super::*;
    use serde_json::{Value, json};
    use weir_sdk::files::lines::Separator;

    #[test]
    fn the_schema_and_the_code_agree_on_every_config() {
        let schema: Value = serde_json::from_str(&weir_sdk::config::schema::<Raw>()).unwrap();
        let validator = jsonschema::draft202012::new(&schema).unwrap();
        let base = json!({ "directory": "/out", "prefix": "orders" });
        let with = |key: &str, value: Value| {
            let mut config = base.clone();
            config[key] = value;
            config
        };
        let parquet = |columns: Value| json!({ "directory": "/out", "prefix": "orders", "format": "parquet", "columns": columns });
        let good = [
            base.clone(),
            with("directory", json!("/")),
            with("directory", json!("/out/.hidden/...x/")),
            with("prefix", json!("a.b_c-9")),
            with("extension", json!("csv.part")),
            with("roll_bytes", json!(1)),
            with("prefix", json!("dt=%Y-%m-%d/country={country}/orders")),
            with("prefix", json!("{a.b}")),
            with("compression", json!("zstd")),
            with("roll_interval", json!("1h 30m")),
            with("header", json!(false)),
            with("separator", json!("none")),
            parquet(json!({ "id": "long", "price": "decimal(12, 2)" })),
        ];
        let bad = [
            json!({ "directory": "/out" }),
            json!({ "prefix": "orders" }),
            with("directory", json!("out")),
            with("directory", json!("/out/..")),
            with("directory", json!("/out/./x")),
            with("directory", json!("/../etc")),
            with("prefix", json!("")),
            with("prefix", json!(".hidden")),
            with("prefix", json!("a/b")),
            with("prefix", json!("a".repeat(101))),
            with("extension", json!("a.b.c")),
            with("extension", json!("../x")),
            with("roll_bytes", json!(0)),
            with("roll_bytes", json!(-1)),
            with("roll_bytes", json!("1MiB")),
            with("compression", json!("lz4")),
            with("time_unit", json!("days")),
            with("roll_interval", json!(10)),
            with("header", json!("yes")),
            with("separator", json!("tab")),
            with("colour", json!("red")),
            with("format", json!("orc")),
            parquet(json!({})),
            parquet(json!({ "id": "bigint" })),
            parquet(json!(["id"])),
            json!([]),
        ];
        for (configs, accepted) in [(good.as_slice(), true), (bad.as_slice(), false)] {
            for config in configs {
                assert_eq!(validator.is_valid(config), accepted, "schema: {config}");
                assert_eq!(
                    Config::parse(&config.to_string()).is_ok(),
                    accepted,
                    "code: {config}"
                );
            }
        }
    }

    #[test]
    fn the_schemas_defaults_are_the_codes() {
        let schema: Value = serde_json::from_str(&weir_sdk::config::schema::<Raw>()).unwrap();
        let config = Config::parse(r#"{"directory":"/out","prefix":"orders"}"#).unwrap();
        assert_eq!(
            schema["properties"]["header"]["default"],
            json!(config.files.header)
        );
        assert_eq!(
            schema["properties"]["separator"]["default"],
            json!("line-feed")
        );
        assert_eq!(config.files.separator, Separator::LineFeed);
    }

    #[test]
    fn one_folder_has_one_target() {
        let target = |text: &str| Directory::parse(text).unwrap().target();
        assert_eq!(target("/out"), "file:/out");
        assert_eq!(target("//out/"), target("/out"));
        assert_eq!(target("/"), "file:/");
    }

    #[test]
    fn a_directory_is_found_inside_a_granted_folder() {
        let directory = Directory::parse("/out/orders").unwrap();
        for (granted, expected) in [
            ("/out", Some("orders")),
            ("/", Some("out/orders")),
            ("/out/orders/", Some("")),
            ("/out/ord", None),
            ("out", None),
        ] {
            assert_eq!(directory.inside(granted).as_deref(), expected, "{granted}");
        }
    }
}
