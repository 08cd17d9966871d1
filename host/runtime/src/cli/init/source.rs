//! The argument of `weir init --from`, and the pipeline name and the YAML that follow from it.

use std::path::Path;

use weir_config::example::flow;

use super::bucket;
use super::names::Names;
use super::yaml::YamlEntry;

/// The argument of `--from`.
#[derive(Clone, Debug)]
pub(in crate::cli) enum SourceArg {
    Files(String),
    /// An `s3://` URL, including its query.
    Objects(String),
    Topic {
        brokers: String,
        topic: String,
    },
}

impl SourceArg {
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

    /// Derives the names of the pipeline and its table from the file or the topic.
    pub(super) fn names(&self) -> Names {
        Names::of(match self {
            Self::Topic { topic, .. } => topic
                .split('?')
                .next()
                .unwrap_or_default()
                .trim_end_matches(".*"),
            Self::Files(path) => stem(path),
            Self::Objects(url) => stem(bucket::split(url).0),
        })
    }

    /// The source's URL, if it stands for all topics that match a pattern.
    pub(super) fn topic_pattern(&self) -> Option<String> {
        match self {
            Self::Topic { brokers, topic } if topic.split('?').next()?.contains('*') => {
                Some(format!("kafka://{brokers}/{topic}"))
            }
            Self::Topic { .. } | Self::Files(_) | Self::Objects(_) => None,
        }
    }

    /// The YAML that follows the key `source:` in the configuration file `config`.
    pub(super) fn describe(&self, config: &Path) -> String {
        match self {
            Self::Topic { brokers, topic } => {
                format!(" {}", flow(&topic_url(brokers, topic).into()))
            }
            Self::Files(path) => block(
                "file",
                vec![YamlEntry::new("path", path_for_config(config, path))],
                path,
            ),
            Self::Objects(url) => block("s3", bucket::keys(url), bucket::split(url).0),
        }
    }
}

/// The YAML block of a `file` or `s3` source: `keys`, and the format that the extension in
/// `pattern` suggests.
fn block(kind: &str, mut keys: Vec<YamlEntry>, pattern: &str) -> String {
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
    keys.push(YamlEntry::new("format", format.unwrap_or("lines")));
    format!("\n{}", YamlEntry::block(kind, keys).yaml(6).trim_end())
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
pub(super) fn path_for_config(config: &Path, path: &str) -> String {
    let is_elsewhere = config
        .parent()
        .is_some_and(|folder| !folder.is_empty() && folder != ".");
    if is_elsewhere && let Ok(absolute) = std::path::absolute(path) {
        return absolute.display().to_string();
    }
    path.to_owned()
}
