//! What of a pipeline can run on Flink, and the options that its workers get.
//!
//! The lists name the keys that are known to work there. Every other key is refused, also one that a
//! later version adds.

use std::collections::BTreeMap;

use serde_json::{Map, Value as Json, json};
use weir_protocol::{PipelineId, SinkId};
use weir_records::Guarantee;

use super::catalog::Catalog;
use super::check::{Draft, keys, under};
use super::node::{Node, Segment, descend};
use super::yaml;
use crate::error::code;

/// `time` and `state` need a window, which gets the error. A worker has no spools.
const PIPELINE: &[&str] = &[
    "source",
    "steps",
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
    "same_target",
    "abandon",
];
/// The keys of a Kafka source that a worker needs to decode values, or that its schema requires.
const DECODING: &[&str] = &["brokers", "format", "columns", "validate", "tombstones", "schema_prefix", "metadata"];
/// The other keys of a Kafka source.
const READING: &[&str] =
    &["topics", "pattern", "start", "follow", "group", "client_id", "tls", "ca_file", "sasl", "discover_every", "timeout", "abandon"];
/// A worker cannot count versions, because it has no position to keep the last one in.
const METADATA: &[&str] = &["topic", "partition", "offset", "timestamp", "key", "key_base64", "headers", "headers_base64"];
const FORMATS: &[&str] = &["opaque", "lines", "json", "csv"];
const MECHANISMS: &[&str] = &["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"];
const STEP: &[&str] = &["filter", "map", "format", "plugin", "sha256", "config", "limits"];
const SINK: &[&str] = &["plugin", "sha256", "config", "grant", "limits"];
const LETTER_LIMITS: &[&str] = &["stop_after", "stop_at_share", "window"];
/// Where Flink's Kafka connector keeps Kafka's classes.
const KAFKA_PACKAGE: &str = "org.apache.flink.kafka.shaded.org.apache.kafka.common";

/// Why a deferred sink is at-least-once on Flink.
pub(crate) const WHY_NOT_DEFERRED: &str =
    "a checkpoint does not hold its records, and a replay after a failure cuts other parts, which have other keys";

const REMOVE: &str = "remove it, or keep this pipeline on a host";

/// The parts of a job that come from the file's text. Variables in them are not expanded, so that the
/// job holds no secret.
#[derive(Debug, Default)]
pub(crate) struct JobOptions {
    /// The option `yaml` of each sink's workers.
    pub(crate) sinks: BTreeMap<SinkId, String>,
    /// The Kafka properties for the source's login.
    pub(crate) login: Vec<(&'static str, String)>,
}

impl Draft {
    /// Adds an error for each key of a pipeline that cannot run on Flink.
    pub(crate) fn refuse_for_flink(&mut self, pipeline: &PipelineId) {
        let at = &pipeline_path(pipeline);
        self.refuse_other_keys(at, &[PIPELINE], REMOVE);
        self.refuse_other_keys(&under(at, "checkpoint"), &[&["interval"]], "remove it; on Flink only `interval` ends an epoch");
        self.refuse_other_keys(&under(at, "source"), &[&["kafka"]], "only a pipeline with a `kafka` source can move");
        self.refuse_for_source(&under(&under(at, "source"), "kafka"));
        for sink in keys(self.node(&under(at, "sinks"))) {
            self.refuse_other_keys(&under(&under(at, "sinks"), &sink), &[SINK], REMOVE);
        }
        self.refuse_for_worker(at);
    }

    /// Refuses the deferred sink at `at_sink`. The caller has found that the delivery is exactly-once.
    pub(super) fn refuse_deferred_for_flink(&mut self, at_sink: &[Segment], catalog: &dyn Catalog) {
        let at = under(at_sink, "plugin");
        let Some(plugin) = self.section::<String>(&at) else { return };
        if catalog.facts(&plugin).and_then(Result::ok).is_some_and(|facts| facts.guarantee() == Guarantee::Deferred) {
            let message = format!("plugin {plugin} is deferred, so it cannot give exactly-once on Flink: {WHY_NOT_DEFERRED}");
            self.refuse::<()>(&at, code::CONFIG_GUARANTEE, message, "set `delivery` to `at-least-once`, or use a transactional sink");
        }
    }

    /// Refuses the steps, delivery and dead-letter keys below `at` that a worker cannot honour.
    pub(super) fn refuse_for_worker(&mut self, at: &[Segment]) {
        for step in self.items(&under(at, "steps")) {
            let has_window = self.node(&under(&step, "window")).is_some();
            let help =
                if has_window { "let Flink SQL add up the records; see \"Windows\" in docs/flink.md for an example" } else { REMOVE };
            self.refuse_other_keys(&step, &[STEP], help);
        }
        self.refuse_other_keys(&under(at, "dead_letter"), &[SINK, LETTER_LIMITS], REMOVE);
        self.refuse_other_values(at, "delivery", &["exactly-once", "at-least-once"]);
    }

    fn refuse_for_source(&mut self, at: &[Segment]) {
        self.refuse_other_keys(at, &[DECODING, READING], REMOVE);
        self.refuse_other_keys(&under(at, "metadata"), &[METADATA], REMOVE);
        self.refuse_other_values(at, "format", FORMATS);
        self.refuse_other_values(&under(at, "sasl"), "mechanism", MECHANISMS);
        let at = under(&under(at, "sasl"), "password");
        let Some(password) = self.node(&at).and_then(Node::text).filter(|password| password.variables().next().is_some()) else { return };
        // Kafka's client pastes the variable into a quoted string.
        if sole_variable(password).is_none() || password.text.contains(['"', '\\', '\n']) {
            let message = "on Flink, this password must be one environment variable, without quotes and backslashes in its value";
            self.refuse::<()>(&at, code::CONFIG_NOT_ON_FLINK, message.to_owned(), "write `${NAME}`, and set NAME on every Flink process");
        }
    }

    fn refuse_other_keys(&mut self, at: &[Segment], known: &[&[&str]], help: &str) {
        for key in keys(self.node(at)).into_iter().filter(|key| !known.concat().contains(&key.as_str())) {
            // A misspelt key has its error already.
            let at = under(at, &key);
            if self.clean(&at) {
                self.refuse::<()>(&at, code::CONFIG_NOT_ON_FLINK, format!("`{key}` cannot run on Flink"), help);
            }
        }
    }

    fn refuse_other_values(&mut self, at: &[Segment], key: &str, known: &[&str]) {
        let at = under(at, key);
        let Some(node) = self.node(&at).filter(|node| self.clean(&at) && node.text().is_none_or(|text| !known.contains(&&*text.text)))
        else {
            return;
        };
        let (message, known) = (format!("{} as `{key}` cannot run on Flink", node.shown(&self.text)), super::list(known.iter().copied()));
        self.refuse::<()>(&at, code::CONFIG_NOT_ON_FLINK, message, &format!("Flink can run {known}"));
    }

    /// Meaningful only if the file has no errors.
    pub(crate) fn job_options(&self, pipeline: &PipelineId) -> Option<JobOptions> {
        let (at, mut written) = (pipeline_path(pipeline), yaml::parse(&self.text, &mut Vec::new())?);
        super::each::expand(&mut written, &mut Vec::new());
        let (written, source) = (descend(&written, &at)?.0, self.node(&at)?.get("source")?.get("kafka")?);
        let decoding: Map<_, _> = DECODING.iter().filter_map(|key| Some(((*key).to_owned(), source.get(key)?.to_json()))).collect();
        let expanded = json!({ "kafka": decoding, "folder": self.folder.to_str()? });
        let mut shared: Map<String, Json> = serde_json::from_str(&expanded.to_string().replace("${", "$${")).ok()?;
        shared.extend(["steps", "dead_letter"].into_iter().filter_map(|key| Some((key.to_owned(), written.get(key)?.to_json()))));
        let mut sinks = BTreeMap::new();
        for (index, sink) in written.get("sinks")?.entries().iter().enumerate() {
            let mut options = shared.clone();
            options.extend(sink.node.entries().iter().map(|entry| (entry.key.clone(), entry.node.to_json())));
            options.insert("drop_unreadable".to_owned(), (index > 0).into());
            sinks.insert(sink.key.parse().ok()?, Json::Object(options).to_string());
        }
        Some(JobOptions { sinks, login: source.get("sasl").and_then(login).unwrap_or_default() })
    }
}

fn pipeline_path(pipeline: &PipelineId) -> Vec<Segment> {
    under(&under(&[], "pipelines"), pipeline.as_str())
}

/// The name of the environment variable that makes up the whole text.
fn sole_variable(text: &super::node::Text) -> Option<&str> {
    let [only] = text.replaced.as_slice() else { return None };
    only.written.strip_prefix("${")?.strip_suffix('}').filter(|name| !name.contains(':') && only.value.len() == text.text.len())
}

/// Kafka's client reads a password's variable itself, through a config provider.
fn login(sasl: &Node) -> Option<Vec<(&'static str, String)>> {
    let quoted = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"));
    let (mechanism, user, password) = (sasl.get("mechanism")?.text()?, sasl.get("user")?.text()?, sasl.get("password")?.text()?);
    let password = sole_variable(password).map_or_else(|| password.text.clone(), |name| format!("${{env:{name}}}"));
    let module = if mechanism.text == "PLAIN" { "plain.PlainLoginModule" } else { "scram.ScramLoginModule" };
    let jaas = format!("{KAFKA_PACKAGE}.security.{module} required username={} password={};", quoted(&user.text), quoted(&password));
    Some(vec![
        ("sasl.mechanism", mechanism.text.clone()),
        ("sasl.jaas.config", jaas),
        ("config.providers", "env".to_owned()),
        ("config.providers.env.class", format!("{KAFKA_PACKAGE}.config.provider.EnvVarConfigProvider")),
    ])
}
