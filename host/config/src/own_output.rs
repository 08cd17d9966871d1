//! Refuses a pipeline whose source would read the pipeline's own output or dead letters.

use serde::Deserialize;
use serde_json::Value;
use weir_records::Format;
use weir_sources::SourceConfig;
use weir_sources::kafka::{KafkaSourceConfig, Output, codes};

use super::Catalog;
use super::check::{Draft, keys, under};
use super::hints::{self, Hint};
use super::node::Segment;
use super::reach::Reach;

/// The keys of a sink that writes to Kafka.
#[derive(Deserialize)]
struct KafkaOutput {
    brokers: String,
    topic: String,
    topic_field: Option<String>,
}

impl Hint for KafkaOutput {
    const KEYWORD: &str = "x-weir-kafka-output";
}

pub(super) fn check(
    draft: &mut Draft,
    at_pipeline: &[Segment],
    source: Option<&mut SourceConfig>,
    catalog: &dyn Catalog,
) {
    let at_sinks = under(at_pipeline, "sinks");
    let sinks = keys(draft.node(&at_sinks))
        .into_iter()
        .map(|name| (under(&at_sinks, &name), format!("sink {name}")));
    let sinks = Vec::from_iter(sinks.chain([(
        under(at_pipeline, "dead_letter"),
        "the dead-letter sink".to_owned(),
    )]));
    let has_steps = !draft.items(&under(at_pipeline, "steps")).is_empty();
    match source {
        Some(SourceConfig::Kafka(source)) => check_topics(draft, sinks, source, has_steps, catalog),
        Some(source) => check_files(draft, sinks, source, has_steps, catalog),
        None => {}
    }
}

/// A sink for files or objects makes its names from the keys of the SDK's file sinks.
fn check_files(
    draft: &mut Draft,
    sinks: Vec<(Vec<Segment>, String)>,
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
            _ if at.last() == Some(&Segment::Key("dead_letter".to_owned())) => &["jsonl"][..],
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
            draft.refuse::<()>(&at, code, message, code.remedy);
        }
    }
}

/// A name that the sink could give. Each date or field in its prefix becomes `0`.
fn sample_name(config: &Value, usual_extension: &str) -> String {
    let text = |key: &str| config.get(key).and_then(Value::as_str);
    let (mut stem, mut letters) = (String::new(), text("prefix").unwrap_or("part").chars());
    while let Some(letter) = letters.next() {
        let last_of_placeholder = if letter == '%' {
            letters.next()
        } else {
            (letter == '{')
                .then(|| letters.find(|next| *next == '}'))
                .flatten()
        };
        stem.push(if last_of_placeholder.is_some() {
            '0'
        } else {
            letter
        });
    }
    let is_parquet = text("format") == Some("parquet");
    let compression = match text("compression").filter(|_| !is_parquet) {
        Some("gzip") => ".gz",
        Some("zstd") => ".zst",
        _ => "",
    };
    format!(
        "{stem}-LABEL.{}{compression}",
        text("extension").unwrap_or(if is_parquet {
            "parquet"
        } else {
            usual_extension
        })
    )
}

/// Tells the source of each Kafka sink, so that it can also compare the addresses that its brokers
/// advertise.
fn check_topics(
    draft: &mut Draft,
    sinks: Vec<(Vec<Segment>, String)>,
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
        let output = Output {
            sink: name,
            topic: config(topic).and_then(text),
            topic_field: topic_field
                .and_then(config)
                .and_then(text)
                .filter(|_| !has_steps),
            brokers: lists.flatten().filter_map(text).collect(),
        };
        if let Some(found) = source.add_output(output) {
            let help = "narrow the source's `topics` or `pattern`, or write to another topic";
            draft.refuse::<()>(
                &at,
                codes::OWN_OUTPUT,
                format!("{found}, so each record would be copied for ever"),
                help,
            );
        }
    }
}
