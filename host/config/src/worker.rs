//! Reads the options of `weir worker`, which configure one sink, its dead-letter sink and its steps
//! on Flink. The options are checked like `weir.yaml`.

mod options;
mod part_answers;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde_json::Value as Json;
use weir_pipeline::letter_limits::Limits;
use weir_protocol::question::AnsweredEvents;
use weir_protocol::{Delivery, PipelineId};
use weir_records::{Guarantee, Input};
use weir_sources::SourceKind;
use weir_sources::kafka::KafkaSourceConfig;
use weir_steps::{Inputs, Steps};

use crate::catalog::Catalog;
use crate::draft::{Draft, key_path, under};
use crate::node::MapEntry;
use crate::report::Report;
use crate::steps::StepsReader;
use crate::steps::raw::Step;
use crate::variables::Variables;
use crate::verify::{FormatName, check_columns};
use crate::{SinkConfig, codes, raw, sinks};

pub use options::Options;
pub use part_answers::PartAnswer;

/// A worker's checked options.
pub struct WorkerConfig {
    /// The sink that the worker writes to.
    pub sink: SinkConfig,
    /// The dead-letter sink and its limits, if the options have one.
    pub dead_letter: Option<(SinkConfig, Limits)>,
    /// The Kafka source whose records the worker decodes, and the folder at which that source's
    /// relative paths start.
    pub source: Option<(KafkaSourceConfig, PathBuf)>,
    /// The stateless steps that run before the sink.
    pub steps: Steps,
    /// The format and the columns of the records before and after the steps.
    pub inputs: Inputs,
    /// Whether the worker drops the records that decoding or a step rejects, because another worker
    /// writes their dead letters.
    pub drops_unreadable: bool,
    /// Whether a record replaces the earlier record with the same key.
    pub updates: bool,
    /// Whether the delivery is exactly-once. Otherwise it is at-least-once.
    pub is_exactly_once: bool,
    /// What the operator has said about parts that the target may have forgotten.
    pub part_answers: Vec<PartAnswer>,
    /// The operator's answers to all other questions.
    pub answers: AnsweredEvents,
}

/// The options of a Weir sink on Flink.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields, title = "the options of a sink")]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
struct WorkerKeys {
    /// The plugin: `clickhouse`, `doris`, `doris-decoupled`, `file`, `http`, `iceberg`, `kafka`, `mysql`, `postgres`, `s3`, or one of your own.
    plugin: String,
    /// Pins the plugin to the file with this SHA-256 checksum. Weir refuses to load any other file.
    #[serde(default, skip_serializing)]
    sha256: String,
    /// The folder from which Weir loads plugins that are not built in.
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
    /// Where a deferred sink puts the requests that its target rejects. By default, that is below
    /// the folder of the dead-letter sink.
    #[serde(default, skip_serializing)]
    #[schemars(with = "raw::SetAside")]
    set_aside: Option<raw::SetAside>,
    /// The answers to questions, as the job's errors show them.
    #[serde(default)]
    resolve: Vec<String>,
    /// A job cannot follow the migrations of a source table, so a copy needs `continue`.
    #[serde(default)]
    on_migration: raw::OnMigration,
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
    /// Whether a record replaces the earlier record with the same key (upsert). Weir passes this
    /// value to the plugin in its setup.
    #[serde(default)]
    updates: bool,
    /// Whether to drop the records that cannot be decoded or that a step rejects, because another
    /// worker writes their dead letters.
    #[serde(default)]
    drop_unreadable: bool,
}

fn schema() -> Json {
    schemars::schema_for!(WorkerKeys).to_value()
}

/// Checks a worker's options against their plugins. `has_ids` says whether the caller gives each
/// record a split and a number that stay the same in a replay, which an idempotent sink needs.
pub async fn check(
    mut options: Options,
    (pipeline, has_ids): (&PipelineId, bool),
    variables: &dyn Variables,
    catalog: &dyn Catalog,
) -> Result<WorkerConfig, Report> {
    options.convert_configs(catalog);
    let mut draft = Draft::parse(
        Path::new("options"),
        options.folder(),
        options.text(),
        variables,
        &schema(),
        Default::default(),
    )?;
    draft.refuse_for_worker(&[]);
    let delivery = draft
        .value_or(&[], "delivery", raw::DeliveryName::default())
        .map(Delivery::from);
    let mut source: Option<KafkaSourceConfig> = draft.value_at(&under(&[], "kafka"));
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
    let mut sink = sinks::read(&mut draft, &[], delivery, catalog);
    if let (Some(sink), Some(source)) = (&mut sink, &mut source)
        && source.gives_changes()
    {
        crate::changes::apply_deletes(sink, catalog);
        draft.refuse_unwatched_copy(&[], source, sink);
        crate::changes::add_version(&draft, &[], source, [&*sink].into_iter(), catalog);
    }
    let updates = draft.value_or(&[], "updates", false).unwrap_or_default();
    let dead_letter = sinks::read_dead_letter(&mut draft, &[], delivery, catalog);
    if let Some(sink) = &mut sink {
        let letters = dead_letter.iter().flatten().next();
        let facts = catalog.usable(&sink.plugin);
        let has_spools = delivery == Some(Delivery::ExactlyOnce)
            && facts.is_some_and(|facts| facts.guarantee() == Guarantee::Deferred);
        sink.set_aside = draft.read_set_aside(letters.map(|(sink, _)| sink), has_spools);
    }
    let drops_unreadable = draft.value_or(&[], "drop_unreadable", false);
    let (part_answers, answers) = part_answers::read(&mut draft);
    if let Some(source) = &mut source {
        source.answers = Some(answers.clone());
    }
    if !steps.before.is_empty() {
        refuse_idempotent(
            &mut draft,
            catalog,
            "steps renumber the records",
            "remove the steps",
        );
    } else if !has_ids && delivery == Some(Delivery::ExactlyOnce) {
        refuse_idempotent(
            &mut draft,
            catalog,
            "the records get new ids when Flink sends them again after a failure",
            "let the serializer supply split and number, or set `delivery` to `at-least-once`",
        );
    }
    if !draft.errors.is_empty() {
        return Err(draft.report());
    }
    let (Some(sink), Some(dead_letter), Some(input), Some(drops_unreadable)) =
        (sink, dead_letter, input, drops_unreadable)
    else {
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
            is_exactly_once: delivery == Some(Delivery::ExactlyOnce),
            part_answers,
            answers,
        }),
        Err(error) => {
            draft.add_error(
                &under(&[], "steps"),
                error.code,
                error.message,
                error.code.remedy,
            );
            Err(draft.report())
        }
    }
}

/// The connection settings of a Kafka source, which Flink's connector sends in a `LOGIN` frame.
/// Their variables are resolved on the worker's machine.
pub struct Connection {
    /// The source's keys, with their variables resolved.
    pub source: KafkaSourceConfig,
    /// The folder at which the source's relative paths start.
    pub folder: PathBuf,
    /// The SASL mechanism, user and extensions as properties for the connector, without the secret.
    pub login: Vec<(String, String)>,
}

impl Connection {
    /// Reads and checks the YAML of a `LOGIN` frame.
    pub fn read(folder: PathBuf, yaml: String, variables: &dyn Variables) -> Result<Self, Report> {
        let schema = schemars::schema_for!(KafkaSourceConfig).to_value();
        let mut draft = Draft::parse(
            Path::new("options"),
            folder.clone(),
            yaml,
            variables,
            &schema,
            Default::default(),
        )?;
        let source = match draft.value_at(&[]) {
            Some(source) if draft.errors.is_empty() => source,
            _ => return Err(draft.report()),
        };
        let mut login = Vec::new();
        if let Some(sasl) = draft.root.get("sasl") {
            for key in ["mechanism", "user"] {
                login.extend(
                    sasl.text_of(key)
                        .map(|text| (format!("weir.{key}"), text.to_owned())),
                );
            }
            for MapEntry { key, node, .. } in sasl.entries_of("extensions") {
                login.extend(
                    node.text()
                        .map(|it| (format!("weir.extension.{key}"), it.text.clone())),
                );
            }
        }
        Ok(Self {
            source,
            folder,
            login,
        })
    }
}

fn read_input(draft: &mut Draft) -> Option<Input> {
    let format = draft.value_or(&[], "format", FormatName::Opaque);
    let columns = draft.value_or(&[], "columns", Vec::new());
    let format = format?;
    let columns = columns?;
    check_columns(draft, &[], format, &columns)?;
    Some(Input {
        format: format.into(),
        columns,
    })
}

/// Refuses the sink and the dead-letter sink if they are idempotent, and so rely on stable record
/// ids. `why` says why the ids are not stable.
fn refuse_idempotent(draft: &mut Draft, catalog: &dyn Catalog, why: &str, help: &str) {
    for at in [under(&[], "plugin"), key_path(&["dead_letter", "plugin"])] {
        let Some(plugin) = draft.value_at::<String>(&at) else {
            continue;
        };
        if catalog
            .usable(&plugin)
            .is_some_and(|facts| facts.guarantee() == Guarantee::Idempotent)
        {
            let message = format!("plugin {plugin} stores records under their ids, but {why}");
            draft.add_error(
                &at,
                codes::CONFIG_GUARANTEE,
                message,
                &format!("{help}, or use a transactional sink"),
            );
        }
    }
}
