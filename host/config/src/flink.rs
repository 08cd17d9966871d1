//! Decides whether a pipeline can run on Flink, and builds the options for the job's workers.
//!
//! The constants list the keys that are known to work on Flink. Every other key is refused,
//! including any that a later version adds.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value as Json, json};
use weir_protocol::{PipelineId, SinkId};

use crate::draft::{Draft, pipeline_path, under};
use crate::node::{PathSegment, YamlNode, YamlString, descend};
use crate::spelling::list;
use crate::{SinkConfig, codes, passwords, raw};
use weir_sources::kafka::KafkaSourceConfig;

/// The keys of a pipeline that are accepted for Flink. `time` and `state` are listed because they
/// need a window, and the error is reported at the window. `spool` has no effect in a worker.
const PIPELINE_KEYS: &[&str] = &[
    "source",
    "steps",
    "types",
    "time",
    "state",
    "spool",
    "tests",
    "lanes",
    "checkpoint",
    "delivery",
    "restart",
    "sinks",
    "dead_letter",
    "record_ids",
    "on_migration",
    "same_target",
];
/// The keys of a Kafka source that a worker needs to decode values, or that its schema requires.
const DECODING_KEYS: &str = "brokers format columns validate tombstones schema_prefix metadata \
                             registry changes key_field key_format whole_key unchanged omit names \
                             bytes timeout";
/// The keys of a Kafka source that Flink's Kafka client needs to connect.
const CONNECTION_KEYS: &str =
    "brokers group client_id tls ca_file cert_file key_file sasl discover_every timeout";
/// The keys of a Kafka source that say what to read. They become arguments of the Flink job.
const SUBSCRIPTION_KEYS: &str = "topics pattern start follow may_vanish";
const CHECKPOINT_KEYS: &[&str] = &["interval"];
const SOURCE_KEYS: &[&str] = &["kafka"];
const DELIVERIES: &[&str] = &["exactly-once", "at-least-once"];
const CHANGES: &[&str] = &["debezium", "upsert"];
const STEP_KEYS: &[&str] = &[
    "filter", "failing", "map", "format", "plugin", "sha256", "config", "limits",
];
const SINK_KEYS: &[&str] = &["plugin", "sha256", "config", "grant", "limits"];
const DEAD_LETTER_LIMITS: &[&str] = &["stop_after", "stop_at_share", "window"];
/// The Java package into which Flink's Kafka connector relocates Kafka's classes.
const KAFKA_PACKAGE: &str = "org.apache.flink.kafka.shaded.org.apache.kafka.common";

const REMOVE_HELP: &str = "remove it, or keep running this pipeline with `weir run`";

/// The options of a Flink job that come from the configuration's text. Variables for the sinks and
/// for authentication stay unexpanded, so that the job does not contain their secrets.
#[derive(Debug, Default)]
pub struct JobOptions {
    /// The option `yaml` of each sink's workers.
    pub sinks: BTreeMap<SinkId, String>,
    /// The Kafka client properties with which the source authenticates.
    pub login: Vec<(&'static str, String)>,
    /// The source's connection keys as JSON, if Kafka properties cannot express them all. The
    /// connector sends them to a worker in a `LOGIN` frame.
    pub connection: Option<String>,
    /// The keys whose secret is written in the file itself, and therefore ends up in the job.
    pub literal_secrets: BTreeSet<String>,
}

impl Draft {
    /// Adds an error for each key of a pipeline that cannot run on Flink.
    pub fn refuse_for_flink(&mut self, pipeline: &PipelineId) {
        let at = &pipeline_path(pipeline.as_str());
        self.refuse_other_keys(at, &[PIPELINE_KEYS], REMOVE_HELP);
        if self.patterns.contains_key(pipeline.as_str()) {
            let message = "a pattern in `each` cannot run on Flink";
            let help = "list the names under `each`, and submit one job for each pipeline";
            self.add_error(at, codes::CONFIG_NOT_ON_FLINK, message, help);
        }
        let at_source = under(at, "source");
        let at_kafka = under(&at_source, "kafka");
        self.refuse_other_values(&at_kafka, "changes", CHANGES);
        self.refuse_other_keys(
            &under(at, "checkpoint"),
            &[CHECKPOINT_KEYS],
            "remove it; on Flink, only `interval` triggers a checkpoint",
        );
        self.refuse_other_keys(
            &at_source,
            &[SOURCE_KEYS],
            "only a pipeline with a `kafka` source can run on Flink",
        );
        self.refuse_other_keys(&at_kafka, &[&kafka_keys()], REMOVE_HELP);
        for (at_sink, _) in self.entry_paths(&under(at, "sinks")) {
            self.refuse_other_keys(&at_sink, &[SINK_KEYS], REMOVE_HELP);
        }
        self.refuse_for_worker(at);
    }

    /// Refuses the steps, delivery and dead-letter keys below `at` that a worker cannot honour.
    pub(crate) fn refuse_for_worker(&mut self, at: &[PathSegment]) {
        for step in self.item_paths(&under(at, "steps")) {
            let has_window = self.has(&step, "window");
            let help = if has_window {
                "aggregate the records with Flink SQL; see \"Windows\" in docs/reference/flink.md \
                 for an example"
            } else {
                REMOVE_HELP
            };
            self.refuse_other_keys(&step, &[STEP_KEYS], help);
        }
        self.refuse_other_keys(
            &under(at, "dead_letter"),
            &[SINK_KEYS, DEAD_LETTER_LIMITS],
            REMOVE_HELP,
        );
        self.refuse_other_values(at, "delivery", DELIVERIES);
        self.refuse_other_values(&under(at, "kafka"), "changes", CHANGES);
    }

    /// Refuses a sink that keeps a copy of a table whose events have schemas, unless the option
    /// `on_migration` at `at` accepts that the copy may differ. A job keeps no earlier schema, so it
    /// could not stop at a rename, a converted type or a new default.
    pub(crate) fn refuse_unwatched_copy(
        &mut self,
        at: &[PathSegment],
        source: &KafkaSourceConfig,
        sink: &SinkConfig,
    ) {
        let is_copy = sink.config().get("deleted").is_some_and(Json::is_string);
        let on_migration = self.value_or(at, "on_migration", raw::OnMigration::default());
        if is_copy && source.has_schemas_of_tables() && on_migration == Some(raw::OnMigration::Stop)
        {
            self.add_error(
                &under(at, "on_migration"),
                codes::CONFIG_NOT_ON_FLINK,
                "a Flink job cannot notice a migration of the source table, so its copy could \
                 silently differ",
                "keep running the pipeline with `weir run`. Or set `on_migration: continue`, and \
                 load the copy again after each rename, converted type or new default",
            );
        }
    }

    /// Refuses each key of the mapping at `at` that is in none of the `known` lists.
    fn refuse_other_keys(&mut self, at: &[PathSegment], known: &[&[&str]], help: &str) {
        for (at, key) in self.entry_paths(at) {
            // A misspelt key has its error already.
            if !known.concat().contains(&key.as_str()) && self.is_valid_at(&at) {
                self.add_error(
                    &at,
                    codes::CONFIG_NOT_ON_FLINK,
                    format!("`{key}` cannot run on Flink"),
                    help,
                );
            }
        }
    }

    /// Refuses the value of `key` unless it is one of the `known` words.
    fn refuse_other_values(&mut self, at: &[PathSegment], key: &str, known: &[&str]) {
        let at = under(at, key);
        let Some(node) = self.node(&at) else {
            return;
        };
        let is_known = node.text().is_some_and(|text| known.contains(&&*text.text));
        if is_known || !self.is_valid_at(&at) {
            return;
        }
        let message = format!("{} as `{key}` cannot run on Flink", node.shown(&self.text));
        let known = list(known.iter().copied());
        self.add_error(
            &at,
            codes::CONFIG_NOT_ON_FLINK,
            message,
            &format!("Flink can run {known}"),
        );
    }

    /// Builds the options of a pipeline's Flink job. The result is meaningful only if the file has
    /// no errors.
    ///
    /// Unless `keeps_variables` is set, the source's variables are expanded, except under `sasl`
    /// and `registry`. The variables of steps and sinks are never expanded.
    pub fn job_options(&self, pipeline: &PipelineId, keeps_variables: bool) -> Option<JobOptions> {
        let at = pipeline_path(pipeline.as_str());
        let (written, _) = descend(&self.unexpanded, &at)?;
        let source = self.node(&at)?.get("source")?.get("kafka")?;
        // A worker resolves variables again, so a `${` in an expanded value must be escaped.
        let escaped = |expanded: Json| {
            serde_json::from_str::<Json>(&expanded.to_string().replace("${", "$${")).ok()
        };
        let value = |key: &str| {
            if keeps_variables || ["sasl", "registry"].contains(&key) {
                Some(written.get("source")?.get("kafka")?.get(key)?.to_json())
            } else {
                escaped(source.get(key)?.to_json())
            }
        };
        let of_source = |keys: &str| {
            Json::Object(
                keys.split(' ')
                    .filter_map(|key| Some((key.to_owned(), value(key)?)))
                    .collect(),
            )
        };
        let mut shared = Map::from_iter([
            ("kafka".to_owned(), of_source(DECODING_KEYS)),
            ("folder".to_owned(), escaped(json!(self.folder.to_str()?))?),
        ]);
        shared.extend(
            ["steps", "types", "dead_letter", "on_migration"]
                .into_iter()
                .filter_map(|key| Some((key.to_owned(), written.get(key)?.to_json()))),
        );
        let mut sinks = BTreeMap::new();
        for (index, sink) in written.get("sinks")?.entries().iter().enumerate() {
            let mut options = shared.clone();
            options.extend(
                sink.node
                    .entries()
                    .iter()
                    .map(|entry| (entry.key.clone(), entry.node.to_json())),
            );
            // Every sink's workers decode the same records. Only those of the first sink write the
            // dead letters of decoding and steps.
            options.insert("drop_unreadable".to_owned(), (index > 0).into());
            sinks.insert(sink.key.parse().ok()?, Json::Object(options).to_string());
        }
        let login = match source.get("sasl") {
            _ if keeps_variables => None,
            Some(sasl) => sasl_properties(sasl),
            None => Some(Vec::new()),
        };
        let connection = login
            .is_none()
            .then(|| format!("{:#}", of_source(CONNECTION_KEYS)));
        Some(JobOptions {
            sinks,
            login: login.unwrap_or_default(),
            connection,
            literal_secrets: passwords::literals("", written),
        })
    }
}

fn kafka_keys() -> Vec<&'static str> {
    [DECODING_KEYS, CONNECTION_KEYS, SUBSCRIPTION_KEYS]
        .into_iter()
        .flat_map(|keys| keys.split(' '))
        .collect()
}

/// Returns the name of the environment variable if the text consists of exactly one `${NAME}`.
fn sole_variable(text: &YamlString) -> Option<&str> {
    let [only] = text.substitutions.as_slice() else {
        return None;
    };
    only.written
        .strip_circumfix("${", '}')
        .filter(|name| !name.contains(':') && only.value.len() == text.text.len())
}

/// Translates a source's `sasl` into properties of Kafka's client, if they can express it. The
/// client reads a password's variable itself, through a config provider, so the JobManager needs no
/// `weir` program.
fn sasl_properties(sasl: &YamlNode) -> Option<Vec<(&'static str, String)>> {
    let quoted = |text: &str| {
        format!(
            "\"{}\"",
            text.replace('\\', "\\\\")
                .replace('"', "\\\"")
                .replace('\n', "\\n")
        )
    };
    let mechanism = sasl.text_of("mechanism")?;
    let user = sasl.text_of("user")?;
    let password = sasl.get("password")?.text()?;
    let password = if password.variables().next().is_none() {
        password.text.clone()
    } else if password.text.contains(['"', '\\', '\n']) {
        // The client pastes the variable's value into a quoted string without escaping it.
        return None;
    } else {
        format!("${{env:{}}}", sole_variable(password)?)
    };
    let module = if mechanism == "PLAIN" {
        "plain.PlainLoginModule"
    } else {
        "scram.ScramLoginModule"
    };
    let jaas = format!(
        "{KAFKA_PACKAGE}.security.{module} required username={} password={};",
        quoted(user),
        quoted(&password)
    );
    Some(vec![
        ("sasl.mechanism", mechanism.to_owned()),
        ("sasl.jaas.config", jaas),
        ("config.providers", "env".to_owned()),
        (
            "config.providers.env.class",
            format!("{KAFKA_PACKAGE}.config.provider.EnvVarConfigProvider"),
        ),
    ])
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests")]

    use super::*;

    /// Returns `schema` and, recursively, its alternatives, its `$ref`, and the schemas of its list
    /// items and mapping values.
    fn forms<'a>(root: &'a Json, schema: &'a Json) -> Vec<&'a Json> {
        let choices = ["anyOf", "oneOf", "allOf"]
            .into_iter()
            .filter_map(|key| schema[key].as_array())
            .flatten();
        let inner = ["items", "additionalProperties"]
            .into_iter()
            .filter_map(|key| schema.get(key));
        let named = schema["$ref"]
            .as_str()
            .and_then(|path| root.pointer(path.trim_start_matches('#')));
        choices
            .chain(inner)
            .chain(named)
            .flat_map(|next| forms(root, next))
            .chain([schema])
            .collect()
    }

    #[test]
    fn the_manual_lists_all_that_cannot_move() {
        let root = crate::editor_schema();
        let mut table = String::from("| under | cannot move |\n| --- | --- |\n");
        for (path, known) in [
            ("", [PIPELINE_KEYS, &["each"]].concat()),
            ("source", SOURCE_KEYS.into()),
            ("source.kafka", kafka_keys()),
            ("steps", STEP_KEYS.into()),
            ("checkpoint", CHECKPOINT_KEYS.into()),
            ("delivery", DELIVERIES.into()),
            ("sinks", SINK_KEYS.into()),
            ("dead_letter", [SINK_KEYS, DEAD_LETTER_LIMITS].concat()),
        ] {
            let found =
                format!("pipelines.{path}")
                    .split_terminator('.')
                    .fold(vec![&root], |all, key| {
                        all.into_iter()
                            .flat_map(|form| forms(&root, &form["properties"][key]))
                            .collect()
                    });
            let keys = found
                .iter()
                .filter_map(|form| form["properties"].as_object())
                .flat_map(Map::keys)
                .map(String::as_str);
            let values = found.iter().flat_map(|form| {
                form["enum"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .chain([&form["const"]])
            });
            let mut names: BTreeSet<_> = keys.chain(values.filter_map(Json::as_str)).collect();
            assert!(
                known.iter().all(|name| names.contains(name)),
                "{path}: {names:?}"
            );
            names.retain(|name| !known.contains(name));
            if !names.is_empty() {
                let under = if path.is_empty() {
                    "pipelines.NAME"
                } else {
                    path
                };
                table += &format!("| `{under}` | `{}` |\n", Vec::from_iter(names).join("`, `"));
            }
        }
        let manual = std::fs::read_to_string("../../docs/reference/flink.md").unwrap();
        assert!(manual.contains(&format!("{table}\n")), "{table}");
    }
}
