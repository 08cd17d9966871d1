//! Refuses a pipeline whose source would read the pipeline's own output or dead letters.

use serde::Deserialize;
use serde_json::Value;
use weir_records::Format;
use weir_sources::SourceConfig;
use weir_sources::kafka::{KafkaSourceConfig, Output, codes};

use crate::Catalog;
use crate::draft::{Draft, under};
use crate::hints::{self, Hint};
use crate::node::PathSegment;
use crate::reach::Reach;

/// The hint of a sink that writes to Kafka. Each field names a key of the sink's config.
#[derive(Deserialize)]
struct KafkaOutput {
    brokers: String,
    topic: String,
    topic_field: Option<String>,
}

impl Hint for KafkaOutput {
    const KEYWORD: &str = "x-weir-kafka-output";
}

/// Refuses each sink of a pipeline whose output the pipeline's own source would read.
pub(crate) fn check(
    draft: &mut Draft,
    at_pipeline: &[PathSegment],
    source: Option<&mut SourceConfig>,
    catalog: &dyn Catalog,
) {
    let at_sinks = under(at_pipeline, "sinks");
    // The path of each sink, and the words with which a message names it.
    let mut sinks: Vec<_> = draft
        .entry_paths(&at_sinks)
        .into_iter()
        .map(|(at, name)| (at, format!("sink {name}")))
        .collect();
    sinks.push((
        under(at_pipeline, "dead_letter"),
        "the dead-letter sink".to_owned(),
    ));
    let has_steps = !draft.item_paths(&under(at_pipeline, "steps")).is_empty();
    match source {
        Some(SourceConfig::Kafka(source)) => check_topics(draft, sinks, source, has_steps, catalog),
        Some(source) => check_files(draft, sinks, source, has_steps, catalog),
        None => {}
    }
}

/// Refuses each sink whose files or objects the source would read. The check assumes that the sink
/// names its files from the same config keys as the SDK's file sinks.
fn check_files(
    draft: &mut Draft,
    sinks: Vec<(Vec<PathSegment>, String)>,
    source: &SourceConfig,
    has_steps: bool,
    catalog: &dyn Catalog,
) {
    for (at, name) in sinks {
        let Some((node, reach)) = draft
            .node(&at)
            .and_then(|node| Some((node.to_json(), hints::of_sink::<Reach>(node, catalog)?)))
        else {
            continue;
        };
        let config = node.get("config").unwrap_or(&Value::Null);
        let formats = match source.kind().format() {
            _ if at.last() == Some(&PathSegment::Key("dead_letter".to_owned())) => &["jsonl"][..],
            _ if has_steps => &["jsonl", "csv", "txt"],
            Format::Json => &["jsonl"],
            Format::Csv => &["csv"],
            Format::Lines | Format::Opaque => &["txt"],
        };
        let is_read = |file: &String| match source {
            SourceConfig::S3(source) => reach
                .bucket_of(config)
                .is_some_and(|bucket| source.would_read(&bucket, file)),
            SourceConfig::File(source) if source.reads_objects() => {
                reach.named(config).folder.is_some_and(|(guest, written)| {
                    let granted = node
                        .get("grant")
                        .and_then(|grant| grant.get("folders")?.get(&guest));
                    let folder = granted
                        .and_then(|folder| folder.get("path").unwrap_or(folder).as_str())
                        .unwrap_or(&written);
                    source.would_read(&draft.folder, &draft.absolute(folder).join(file))
                })
            }
            _ => false,
        };
        if let Some(file) = formats
            .iter()
            .map(|format| sample_name(config, format))
            .find(is_read)
        {
            let code = weir_sources::codes::OWN_OUTPUT;
            let message = format!(
                "the source would read the files of {name}, such as `{file}`, so each record \
                 would be copied again"
            );
            draft.add_error(&at, code, message, code.remedy);
        }
    }
}

/// Builds a file name that a sink with this config could write. Each date or field placeholder in
/// its `prefix` becomes `0`.
fn sample_name(config: &Value, usual_extension: &str) -> String {
    let text = |key: &str| config.get(key).and_then(Value::as_str);
    let mut stem = String::new();
    let mut prefix = text("prefix").unwrap_or("part").chars();
    while let Some(character) = prefix.next() {
        let is_placeholder = match character {
            '%' => prefix.next().is_some(),
            '{' => prefix.any(|next| next == '}'),
            _ => false,
        };
        stem.push(if is_placeholder { '0' } else { character });
    }
    let is_parquet = text("format") == Some("parquet");
    let compression = match text("compression") {
        _ if is_parquet => "",
        Some("gzip") => ".gz",
        Some("zstd") => ".zst",
        _ => "",
    };
    let default_extension = if is_parquet {
        "parquet"
    } else {
        usual_extension
    };
    let extension = text("extension").unwrap_or(default_extension);
    format!("{stem}-LABEL.{extension}{compression}")
}

/// Refuses each Kafka sink whose topic the source would read. It also registers these sinks with
/// the source, which can later compare them with the addresses that its brokers advertise.
fn check_topics(
    draft: &mut Draft,
    sinks: Vec<(Vec<PathSegment>, String)>,
    source: &mut KafkaSourceConfig,
    has_steps: bool,
    catalog: &dyn Catalog,
) {
    for (at, name) in sinks {
        let Some(node) = draft.node(&at) else {
            continue;
        };
        let Some(KafkaOutput {
            brokers,
            topic,
            topic_field,
        }) = hints::of_sink(node, catalog)
        else {
            continue;
        };
        let sink = node.to_json();
        let config = |key: String| sink.get("config")?.get(key);
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let lists = [config(brokers), sink.pointer("/grant/tcp")]
            .into_iter()
            .filter_map(|list| list?.as_array());
        // A step can change the field that holds the topic, so the field then proves nothing.
        let topic_field = if has_steps {
            None
        } else {
            topic_field.and_then(config).and_then(text)
        };
        let output = Output {
            sink: name,
            topic: config(topic).and_then(text),
            topic_field,
            brokers: lists.flatten().filter_map(text).collect(),
        };
        if let Some(found) = source.add_output(output) {
            let help = "narrow the source's `topics` or `pattern`, or write to another topic";
            draft.add_error(
                &at,
                codes::OWN_OUTPUT,
                format!("{found}, so each record would be copied for ever"),
                help,
            );
        }
    }
}
