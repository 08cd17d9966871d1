//! The configuration of `weir init --from SOURCE --to SINK`.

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

/// The keys to begin with. The value `NAME` stands for the pipeline's name.
#[derive(Deserialize)]
struct FirstConfig(Map<String, Value>);

impl Hint for FirstConfig {
    const KEYWORD: &str = "x-weir-first-config";
}

/// The argument of `--from`.
#[derive(Clone, Debug)]
pub(in crate::cli) enum Source {
    Files(String),
    /// The URL, with its query.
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

    /// A name for the pipeline.
    pub(super) fn name(&self) -> String {
        name_of(match self {
            Self::Topic { topic, .. } => topic.split('?').next().unwrap_or_default(),
            Self::Files(path) => stem(path),
            Self::Objects(url) => stem(bucket::split(url).0),
        })
    }

    /// The text behind `source:`.
    fn describe(&self, config: &Path) -> String {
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

/// A source of files, with the format that their names suggest.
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

/// The file's name without its endings. For a pattern into a tree of folders, it is that of the top
/// folder.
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

/// The short form of a Kafka source.
pub(super) fn topic_url(brokers: &str, topic: &str) -> String {
    let (name, keys) = topic.split_once('?').unwrap_or((topic, "format=json"));
    format!("kafka://{brokers}/{name}?{keys}")
}

/// A relative path in a configuration starts at its folder.
pub(super) fn seen_from(config: &Path, path: &str) -> String {
    let is_elsewhere = config
        .parent()
        .is_some_and(|folder| folder != "" && folder != ".");
    std::path::absolute(path)
        .ok()
        .filter(|_| is_elsewhere)
        .map_or(path.to_owned(), |path| path.display().to_string())
}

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

/// The text, and the folder that its sink writes to.
pub(super) fn write(
    file: &Path,
    source: &Source,
    sink: &str,
    plugin: &Plugin,
) -> (String, Option<String>) {
    let (name, source) = (source.name(), source.describe(file));
    let schema = &plugin.description().config_schema;
    let (sink, shown) = (flow(&sink.into()), flow(&name.as_str().into()));
    let mut text = format!(
        "pipelines:\n  {shown}:\n    source:{source}\n    sinks:\n      out:\n        plugin: \
         {sink}\n"
    );
    let mut config = FirstConfig::of(plugin)
        .map(|first| first.0)
        .or_else(|| schema.pointer("/examples/0")?.as_object().cloned())
        .unwrap_or_default();
    let reach = Reach::of(plugin).unwrap_or_default();
    let (named, is_built_in) = (
        reach.named(&config.clone().into()),
        plugin.inspection().built_in,
    );
    config.extend(
        reach
            .folder
            .zip(named.folder.clone())
            .filter(|_| !is_built_in)
            .map(|(key, (guest, _))| (key, guest.into())),
    );
    let given = config.iter().map(|(key, value)| {
        (
            key.as_str(),
            match value {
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
                _ if value == "NAME" => shown.clone(),
                _ => flow(value),
            },
        )
    });
    let required = schema
        .get("required")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .filter_map(Value::as_str);
    let others = required
        .filter(|key| !config.contains_key(*key))
        .map(|key| {
            (
                key,
                schema
                    .get("properties")
                    .and_then(|all| example(schema, all.get(key)?))
                    .unwrap_or_else(|| "# required".to_owned()),
            )
        });
    for (index, (key, value)) in given.chain(others).enumerate() {
        let _ = writeln!(
            text,
            "{}          {}: {value}",
            if index == 0 { "        config:\n" } else { "" },
            flow(&key.into())
        );
    }
    let needed = plugin
        .missing_grants(&Grants::default())
        .into_iter()
        .find(|missing| missing.declared && !is_built_in);
    if let Some(Remedy::Add(line)) = needed.map(|missing| missing.remedy) {
        // The user grants, and not the plugin's schema.
        let _ = writeln!(
            text,
            "        # {}",
            named.line().unwrap_or(line).replace(char::is_control, " ")
        );
    }
    (
        text.replace(": \n", ":\n"),
        named
            .folder
            .filter(|_| is_built_in)
            .map(|(_, written)| written),
    )
}
