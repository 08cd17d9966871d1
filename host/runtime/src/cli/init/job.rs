//! The configuration of `weir init --from SOURCE --to SINK`: a skeleton with the sink's first keys,
//! which the user fills in. The source is not read.

use std::fmt::Write as _;
use std::path::Path;

use serde::Deserialize;
use serde_json::{Map, Value};
use weir_config::example::{example, flow};
use weir_config::hints::Hint;
use weir_config::reach::Reach;
use weir_engine::{Grants, Plugin, Remedy};

use super::bucket;
use super::text::Line;

/// The hint in a sink's schema that lists the keys for a first configuration. The value `NAME`
/// stands for the pipeline's name.
#[derive(Deserialize)]
struct FirstConfig(Map<String, Value>);

impl Hint for FirstConfig {
    const KEYWORD: &str = "x-weir-first-config";
}

/// The argument of `--from`.
#[derive(Clone, Debug)]
pub(in crate::cli) enum Source {
    Files(String),
    /// An `s3://` URL, including its query.
    Objects(String),
    Topic {
        brokers: String,
        topic: String,
    },
}

impl Source {
    pub(in crate::cli) fn parse(text: &str) -> Result<Self, &'static str> {
        let Some((scheme, rest)) = text.split_once("://") else {
            return Ok(Self::Files(text.to_owned()));
        };
        if scheme == "s3" {
            return Ok(Self::Objects(text.to_owned()));
        }
        let parts = rest.split_once('/').filter(|(brokers, topic)| {
            scheme == "kafka" && brokers.contains(':') && !topic.is_empty()
        });
        let (brokers, topic) = parts.ok_or(
            "write the path or pattern of files, s3://BUCKET/PATTERN, or kafka://HOST:PORT/TOPIC",
        )?;
        Ok(Self::Topic {
            brokers: brokers.to_owned(),
            topic: topic.to_owned(),
        })
    }

    /// Derives a name for the pipeline from the file or the topic.
    pub(super) fn name(&self) -> String {
        name_of(match self {
            Self::Topic { topic, .. } => topic.split('?').next().unwrap_or_default(),
            Self::Files(path) => stem(path),
            Self::Objects(url) => stem(bucket::split(url).0),
        })
    }

    /// The YAML that follows the key `source:` in the configuration file `config`.
    pub(super) fn describe(&self, config: &Path) -> String {
        match self {
            Self::Topic { brokers, topic } => {
                format!(" {}", flow(&topic_url(brokers, topic).into()))
            }
            Self::Files(path) => block(
                "file",
                vec![Line::new("path", seen_from(config, path))],
                path,
            ),
            Self::Objects(url) => block("s3", bucket::keys(url), bucket::split(url).0),
        }
    }
}

/// The YAML block of a `file` or `s3` source: `keys`, and the format that the extension in
/// `pattern` suggests.
fn block(kind: &str, mut keys: Vec<Line>, pattern: &str) -> String {
    let name = pattern
        .rsplit('/')
        .next()
        .unwrap_or_default()
        .to_lowercase();
    let format = name.rsplit('.').find_map(|extension| match extension {
        "csv" | "tsv" | "parquet" => Some(extension),
        "json" | "jsonl" | "ndjson" => Some("json"),
        _ => None,
    });
    keys.push(Line::new("format", format.unwrap_or("lines")));
    format!("\n{}", Line::block(kind, keys).yaml(6).trim_end())
}

/// The file name in `pattern`, without its extensions. For a pattern with `/**`, this is the name
/// of the folder before that wildcard.
fn stem(pattern: &str) -> &str {
    let top = pattern
        .split("/**")
        .next()
        .unwrap_or_default()
        .trim_end_matches('/');
    top.rsplit('/')
        .next()
        .and_then(|name| name.split('.').next())
        .unwrap_or_default()
}

/// The short form of a Kafka source, `kafka://BROKERS/TOPIC?KEYS`. Without keys, the format is
/// JSON.
pub(super) fn topic_url(brokers: &str, topic: &str) -> String {
    let (name, keys) = topic.split_once('?').unwrap_or((topic, "format=json"));
    format!("kafka://{brokers}/{name}?{keys}")
}

/// Rewrites a path from the command line for use in the file `config`. A relative path there starts
/// at that file's folder, so the path is made absolute if the file is in another folder.
pub(super) fn seen_from(config: &Path, path: &str) -> String {
    let is_elsewhere = config
        .parent()
        .is_some_and(|folder| folder != "" && folder != ".");
    if is_elsewhere && let Ok(absolute) = std::path::absolute(path) {
        return absolute.display().to_string();
    }
    path.to_owned()
}

/// Turns any text into a valid pipeline name. If nothing of it remains, the name is `records`.
fn name_of(text: &str) -> String {
    let words: Vec<_> = text
        .split(|letter: char| !letter.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty())
        .collect();
    let name: String = words
        .join("_")
        .chars()
        .skip_while(|letter| !letter.is_ascii_alphabetic())
        .take(weir_protocol::MAX_NAME_BYTES)
        .collect();
    if name.is_empty() {
        "records".to_owned()
    } else {
        name.to_lowercase()
    }
}

/// Returns the text of the configuration and, for a built-in sink that writes files, the folder to
/// create.
pub(super) fn write(
    file: &Path,
    source: &Source,
    sink: &str,
    plugin: &Plugin,
) -> (String, Option<String>) {
    let name = source.name();
    let source = source.describe(file);
    let schema = &plugin.description().config_schema;
    let sink = flow(&sink.into());
    let shown = flow(&name.as_str().into());
    let mut text = format!(
        "pipelines:\n  {shown}:\n    source:{source}\n    sinks:\n      out:\n        plugin: \
         {sink}\n"
    );
    let mut config = FirstConfig::of(plugin)
        .map(|first| first.0)
        .or_else(|| schema.pointer("/examples/0")?.as_object().cloned())
        .unwrap_or_default();
    let reach = Reach::of(plugin).unwrap_or_default();
    let named = reach.named(&config.clone().into());
    let is_built_in = plugin.inspection().built_in;
    if !is_built_in
        && let Some(key) = reach.folder
        && let Some((guest, _)) = &named.folder
    {
        config.insert(key, guest.clone().into());
    }
    text += &config_block(&config, schema, &shown);

    let needed = plugin
        .missing_grants(&Grants::default())
        .into_iter()
        .find(|missing| missing.declared && !is_built_in);
    if let Some(Remedy::Add(line)) = needed.map(|missing| missing.remedy) {
        // The grant is only suggested in a comment, because the user must give it. A plugin's
        // schema cannot grant anything.
        let _ = writeln!(
            text,
            "        # {}",
            named.line().unwrap_or(line).replace(char::is_control, " ")
        );
    }
    let folder = match named.folder {
        Some((_, written)) if is_built_in => Some(written),
        _ => None,
    };
    (text.replace(": \n", ":\n"), folder)
}

/// The sink's `config` block: the keys of `config`, and then the other keys that `schema` requires,
/// each with an example. The result is empty if there are no keys.
fn config_block(config: &Map<String, Value>, schema: &Value, pipeline_name: &str) -> String {
    let mut entries = Vec::new();
    for (key, value) in config {
        let value = match value {
            Value::Object(keys) if !keys.is_empty() => keys
                .iter()
                .map(|(key, value)| {
                    format!(
                        "\n            {}: {}",
                        flow(&key.as_str().into()),
                        flow(value)
                    )
                })
                .collect(),
            _ if value == "NAME" => pipeline_name.to_owned(),
            _ => flow(value),
        };
        entries.push((key.as_str(), value));
    }
    let required = schema.get("required").and_then(Value::as_array);
    for key in required.into_iter().flatten().filter_map(Value::as_str) {
        if !config.contains_key(key) {
            let value = schema
                .get("properties")
                .and_then(|all| example(schema, all.get(key)?))
                .unwrap_or_else(|| "# required".to_owned());
            entries.push((key, value));
        }
    }

    let mut text = String::new();
    if !entries.is_empty() {
        text += "        config:\n";
    }
    for (key, value) in entries {
        let _ = writeln!(text, "          {}: {value}", flow(&key.into()));
    }
    text
}
