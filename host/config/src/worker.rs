//! The options of `weir worker`: one sink, its dead-letter sink and its steps. They are checked
//! like `weir.yaml`.

mod options;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde_json::Value as Json;
use weir_pipeline::letter_limits::Limits;
use weir_protocol::{Delivery, PipelineId};
use weir_records::{Guarantee, Input};
use weir_sources::kafka::KafkaSourceConfig;
use weir_steps::{Inputs, Steps};

use super::catalog::Catalog;
use super::check::{Draft, under};
use super::node::Node;
use super::report::Report;
use super::steps::StepsReader;
use super::steps::raw::Step;
use super::variables::Variables;
use super::verify::FormatName;
use super::{SinkConfig, raw, sinks};
use crate::codes;

pub use options::Options;

/// A worker's checked options.
pub struct WorkerConfig {
    pub sink: SinkConfig,
    pub dead_letter: Option<(SinkConfig, Limits)>,
    /// The source whose records it decodes, and the folder of its files.
    pub source: Option<(KafkaSourceConfig, PathBuf)>,
    pub steps: Steps,
    /// The formats before and after them.
    pub inputs: Inputs,
    pub drops_unreadable: bool,
    /// Whether a record replaces the earlier one of its key.
    pub updates: bool,
}

/// The options of a Weir sink on Flink.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields, title = "the options of a sink")]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
struct Keys {
    /// The plugin: `clickhouse`, `doris`, `doris-decoupled`, `file`, `http`, `iceberg`, `kafka`, `mysql`, `postgres`, `s3`, or one of your own.
    plugin: String,
    /// The SHA-256 of the plugin's file. Weir refuses any other file.
    #[serde(default, skip_serializing)]
    sha256: String,
    /// The folder with more plugins.
    #[serde(default)]
    plugins: String,
    /// The folder at which relative paths start.
    #[serde(default)]
    folder: String,
    /// The plugin's own config.
    #[serde(default)]
    config: BTreeMap<String, Json>,
    /// The resources that the plugin may access.
    #[serde(default)]
    grant: raw::Grant,
    /// The plugin's memory and time limits.
    #[serde(default)]
    limits: raw::SinkLimits,
    /// The sink for rejected records.
    #[serde(default, skip_serializing)]
    #[schemars(with = "raw::DeadLetter")]
    dead_letter: Option<raw::DeadLetter>,
    /// The delivery guarantee.
    #[serde(default)]
    delivery: raw::DeliveryName,
    /// The format of the records.
    #[serde(default)]
    format: FormatName,
    /// The column names of CSV records.
    #[serde(default)]
    columns: Vec<String>,
    /// The Kafka source whose records the worker decodes. It replaces `format` and `columns`.
    #[serde(default, skip_serializing)]
    #[schemars(with = "KafkaSourceConfig")]
    kafka: Option<KafkaSourceConfig>,
    /// Stateless steps before the sink.
    #[serde(default, skip_serializing)]
    #[schemars(length(max = 64))]
    steps: Vec<Step>,
    /// The types of the fields that the sink gets.
    #[serde(default)]
    types: BTreeMap<String, String>,
    /// Whether a record replaces the earlier one of its key. The plugin finds that in its setup.
    #[serde(default)]
    updates: bool,
    /// Whether another worker writes the dead letters of decoding and steps.
    #[serde(default)]
    drop_unreadable: bool,
}

fn schema() -> Json {
    schemars::schema_for!(Keys).to_value()
}

/// Checks the options against their plugins. `has_ids`: the caller's split and number name a record for
/// ever.
pub async fn check(
    mut options: Options,
    (pipeline, has_ids): (&PipelineId, bool),
    variables: &dyn Variables,
    catalog: &dyn Catalog,
) -> Result<WorkerConfig, Report> {
    options.convert_configs(catalog);
    let mut draft = Draft::by_schema(
        Path::new("options"),
        options.folder(),
        options.text(),
        variables,
        &schema(),
    )?;
    draft.refuse_for_worker(&[]);
    let delivery = draft
        .field(&[], "delivery", raw::DeliveryName::default())
        .map(Delivery::from);
    let source: Option<KafkaSourceConfig> = draft.section(&under(&[], "kafka"));
    let input = source
        .as_ref()
        .map(KafkaSourceConfig::decoded_input)
        .or_else(|| read_input(&mut draft));
    let (steps, _) = StepsReader {
        draft: &mut draft,
        catalog,
        pipeline: pipeline.as_str(),
        at: &[],
        input: input.clone(),
    }
    .read()
    .await;
    let sink = sinks::read(&mut draft, &[], delivery, catalog);
    let updates = draft.field(&[], "updates", false).unwrap_or_default();
    let dead_letter = sinks::read_dead_letter(&mut draft, &[], delivery, catalog);
    let drops_unreadable = draft.field(&[], "drop_unreadable", false);
    if delivery == Some(Delivery::ExactlyOnce) {
        draft.refuse_deferred_for_flink(&[], catalog);
        draft.refuse_deferred_for_flink(&under(&[], "dead_letter"), catalog);
    }
    let unstable = match (steps.before.is_empty(), has_ids) {
        (false, _) => Some(("steps renumber the records", "remove the steps")),
        (true, false) if delivery == Some(Delivery::ExactlyOnce) => Some((
            "a replay gives them new ids",
            "let the serializer supply split and number, or set `delivery` to `at-least-once`",
        )),
        (true, _) => None,
    };
    if let Some((why, help)) = unstable {
        refuse_idempotent(&mut draft, catalog, why, help);
    }
    let (Some(sink), Some(dead_letter), Some(input), Some(drops_unreadable), true) = (
        sink,
        dead_letter,
        input,
        drops_unreadable,
        draft.errors.is_empty(),
    ) else {
        return Err(draft.report());
    };
    match steps.inputs(&input).await {
        Ok(inputs) => Ok(WorkerConfig {
            sink,
            dead_letter,
            source: source.map(|source| (source, options.folder())),
            steps,
            inputs,
            drops_unreadable,
            updates,
        }),
        Err(error) => {
            draft.refuse::<()>(
                &under(&[], "steps"),
                error.code,
                error.message,
                error.code.remedy,
            );
            Err(draft.report())
        }
    }
}

/// The source of a `LOGIN` frame, with this machine's variables.
pub struct Connection {
    pub source: KafkaSourceConfig,
    pub folder: PathBuf,
    /// What the connector needs of `sasl`, besides the secret.
    pub login: Vec<(String, String)>,
}

impl Connection {
    pub fn read(folder: PathBuf, yaml: String, variables: &dyn Variables) -> Result<Self, Report> {
        let schema = schemars::schema_for!(KafkaSourceConfig).to_value();
        let mut draft = Draft::by_schema(
            Path::new("options"),
            folder.clone(),
            yaml,
            variables,
            &schema,
        )?;
        let Some(source) = draft.section(&[]).filter(|_| draft.errors.is_empty()) else {
            return Err(draft.report());
        };
        let (at, text) = (under(&[], "sasl"), |node: &Node| {
            Some(node.text()?.text.clone())
        });
        let own = ["mechanism", "user"]
            .into_iter()
            .filter_map(|key| Some((format!("weir.{key}"), text(draft.node(&under(&at, key))?)?)));
        let extensions = draft
            .node(&under(&at, "extensions"))
            .into_iter()
            .flat_map(Node::entries);
        let login = own
            .chain(extensions.filter_map(|entry| {
                Some((format!("weir.extension.{}", entry.key), text(&entry.node)?))
            }))
            .collect();
        Ok(Self {
            source,
            folder,
            login,
        })
    }
}

fn read_input(draft: &mut Draft) -> Option<Input> {
    let (format, columns) = (
        draft.field(&[], "format", FormatName::Opaque),
        draft.field(&[], "columns", Vec::new()),
    );
    let (format, columns) = (format?, columns?);
    super::verify::check_columns(draft, &[], format, &columns)?;
    Some(Input {
        format: format.into(),
        columns,
    })
}

fn refuse_idempotent(draft: &mut Draft, catalog: &dyn Catalog, why: &str, help: &str) {
    for at in [
        under(&[], "plugin"),
        under(&under(&[], "dead_letter"), "plugin"),
    ] {
        let Some(plugin) = draft.section::<String>(&at) else {
            continue;
        };
        if catalog
            .facts(&plugin)
            .and_then(Result::ok)
            .is_some_and(|facts| facts.guarantee() == Guarantee::Idempotent)
        {
            let message = format!("plugin {plugin} stores records under their ids, but {why}");
            draft.refuse::<()>(
                &at,
                codes::CONFIG_GUARANTEE,
                message,
                &format!("{help}, or use a transactional sink"),
            );
        }
    }
}
