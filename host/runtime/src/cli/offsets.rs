//! `weir offsets PIPELINE` shows the offset and the lag of each Kafka partition. It does not
//! disturb a running host.

use std::path::Path;

use serde_json::{Value, json};
use weir_config::{Config, PipelineConfig, SourceConfig};
use weir_protocol::{PipelineId, PipelineState, Positions};
use weir_records::source::PartitionLag;
use weir_service::units::grouped;
use weir_sources::kafka::KafkaSourceConfig;
use weir_steps::position::all_of_source;

use super::Failure;
use super::args::PipelineWithEngineArgs;
use super::ledger::unknown_pipeline;
use super::load::load;
use super::output::{Output, table};
use crate::error::{Exit, code};

/// A configured pipeline with a Kafka source.
pub(super) struct KafkaPipeline<'a> {
    pub(super) pipeline: &'a PipelineConfig,
    pub(super) source: &'a KafkaSourceConfig,
    /// The folder against which the source's relative paths are resolved.
    pub(super) folder: &'a Path,
}

impl<'a> KafkaPipeline<'a> {
    pub(super) fn of(config: &'a Config, id: &PipelineId) -> Result<Self, Failure> {
        let Some(pipeline) = config.pipelines.get(id) else {
            let known = config.pipelines.keys().map(PipelineId::as_str);
            return Err(unknown_pipeline(
                id,
                &config.file.display().to_string(),
                known,
            ));
        };
        let SourceConfig::Kafka(source) = &pipeline.source else {
            return Err(Failure::usage(
                code::USAGE_NOT_KAFKA,
                format!(
                    "pipeline {id} does not read from Kafka, so it has no offsets. `weir epochs \
                     {id}` lists its checkpoints, and `weir rewind {id} --to EPOCH` returns to one"
                ),
            ));
        };
        Ok(Self {
            pipeline,
            source,
            folder: &config.folder,
        })
    }
}

pub(super) async fn offsets(args: PipelineWithEngineArgs, output: Output) -> Result<Exit, Failure> {
    let id = &args.pipeline;
    let (config, _) = load(&args.config.config, &args.engine).await?;
    let KafkaPipeline { source, folder, .. } = KafkaPipeline::of(&config, id)?;
    let mut decided = Positions::new();
    if let Some(reader) = weir_service::ledger::open_reader(&config.ledger).await?
        && let Some(facts) = reader.peek(id).await?
    {
        if facts.manifest.past.moved {
            tracing::warn!(
                "pipeline {id} has moved to Flink; these are its offsets before the move"
            );
        }
        let state = PipelineState::from_facts(&facts)?;
        decided = all_of_source(state.positions());
    }
    // The ledger's offsets are worth showing even if the brokers do not respond.
    let (partitions, error) = match source.offsets(folder, (&decided, None)).await {
        Ok(partitions) => (partitions, None),
        Err(error) => (source.decided_offsets(&decided), Some(error)),
    };
    if output.json && error.is_none() {
        let partitions = Vec::from_iter(partitions.iter().map(as_json));
        output.value(&json!({ "pipeline": id, "partitions": partitions }));
    } else if !output.json && !partitions.is_empty() {
        let rows = Vec::from_iter(partitions.iter().map(row));
        output.data(&table(
            &["TOPIC", "PARTITION", "OFFSET", "END", "LAG"],
            &rows,
        ));
    }
    if let Some(error) = error {
        return Err(error.into());
    }
    if !output.json {
        let lags: Option<u64> = partitions.iter().map(lag).sum();
        let lag = lags.map_or_else(|| "unknown".to_owned(), grouped);
        output.tell(&format!("{id}: the total lag is {lag}"));
    }
    Ok(Exit::Done)
}

fn lag(partition: &PartitionLag) -> Option<u64> {
    Some(u64::try_from(partition.end? - partition.offset).unwrap_or(0))
}

/// Offsets have no separators, so that they can be copied into a command or a configuration.
fn row(partition: &PartitionLag) -> Vec<String> {
    let unknown = || "unknown".to_owned();
    vec![
        partition.topic.clone(),
        partition.index.to_string(),
        partition.offset.to_string(),
        partition.end.map_or_else(unknown, |end| end.to_string()),
        lag(partition).map_or_else(unknown, grouped),
    ]
}

fn as_json(partition: &PartitionLag) -> Value {
    json!({
        "topic": partition.topic,
        "partition": partition.index,
        "offset": partition.offset,
        "end": partition.end,
        "lag": lag(partition),
    })
}
