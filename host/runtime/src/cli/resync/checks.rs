//! Refuses a resync that would leave a gap in a target. All sinks of a pipeline share its offsets,
//! so each of them misses the events that a resync skips.

use std::collections::BTreeMap;

use weir_config::{Config, PipelineConfig};
use weir_ledger::LedgerReader;
use weir_pipeline::Endpoints as _;
use weir_pipeline::stop::Stop;
use weir_protocol::{PipelineFacts, PipelineId, SinkId};
use weir_records::migration::CopyState;
use weir_service::endpoints::ConfiguredPipeline;
use weir_service::supervisor::RunError;

use super::not_possible;
use crate::cli::Failure;

/// An old table that the operator must move aside.
pub(super) struct TableMove {
    pub(super) sink: SinkId,
    pub(super) statement: String,
}

/// Leaves a routed pipeline only the sinks of `table`. Fails unless exactly such a pipeline has one.
pub(super) fn keep_sinks_of_table(
    id: &PipelineId,
    pipeline: &mut PipelineConfig,
    table: Option<&str>,
) -> Result<(), Failure> {
    let table = match (table, &pipeline.settings.route) {
        (None, None) => return Ok(()),
        (Some(_), None) => return Err(not_possible(id, "it has no `route`; remove `--table`")),
        (None, Some(_)) => {
            return Err(not_possible(
                id,
                "it has several tables; name one with `--table`",
            ));
        }
        (Some(table), Some(_)) => table,
    };
    let own = BTreeMap::from_iter(pipeline.sinks_of_table(table));
    if own.keys().any(|sink| !pipeline.sinks.contains_key(sink)) {
        let why = format!(
            "it has no table {table:?}. If `route.skip` lists that table, remove it from the list, \
             and run the pipeline first"
        );
        return Err(not_possible(id, &why));
    }
    pipeline.sinks = own;
    Ok(())
}

/// Returns the tables that still exist, each with the statement that adds `suffix` to its name.
/// Fails unless every sink keeps a copy.
pub(super) async fn tables_to_move(
    endpoints: &ConfiguredPipeline,
    suffix: &str,
) -> Result<Vec<TableMove>, Failure> {
    let ConfiguredPipeline { id, config, .. } = endpoints;
    if !endpoints.gives_changes() {
        return Err(not_possible(
            id,
            &format!(
                "its source has no option `changes`. To read a topic again, use `weir rewind {id}`"
            ),
        ));
    }
    let inputs = config.settings.steps.inputs(&endpoints.input()).await?;
    let mut moves = Vec::new();
    for (name, sink) in &config.sinks {
        let Some(sink) = endpoints.sink(name.clone(), sink, &inputs) else {
            continue;
        };
        let state = sink.copy_state(suffix).await;
        match state.map_err(|error| RunError::from(Stop::from_plugin(name, error)))? {
            CopyState::Missing => {}
            CopyState::Exists(statement) => moves.push(TableMove {
                sink: name.clone(),
                statement,
            }),
            CopyState::NoCopy => {
                let why = format!(
                    "sink {name} does not keep one row for each key, so it would miss the skipped \
                     events, and get the snapshot's rows a second time. Split the pipeline: leave \
                     sink {name} in {id}, and move the sinks with copies to a new pipeline that has \
                     `start: latest` and new tables. Run that pipeline, and then ask Debezium for a \
                     snapshot. The snapshot's rows also reach sink {name}, with the `op` `r`"
                );
                return Err(not_possible(id, &why));
            }
        }
    }
    Ok(moves)
}

/// Fails if another pipeline writes to one of the tables, because its rows would not come back.
pub(super) async fn refuse_shared_tables(
    reader: &dyn LedgerReader,
    config: &Config,
    facts: &PipelineFacts,
) -> Result<(), Failure> {
    let Some((other, table)) = shared_table(reader, config, facts).await? else {
        return Ok(());
    };
    let why = format!(
        "pipeline {other} also writes to {table}, and the snapshot would not bring its rows back. \
         Give each pipeline a table of its own, or read both topics in one pipeline"
    );
    Err(not_possible(&facts.pipeline, &why))
}

/// Finds another pipeline that writes to one of this pipeline's tables, and that table's name.
pub(in crate::cli) async fn shared_table(
    reader: &dyn LedgerReader,
    config: &Config,
    facts: &PipelineFacts,
) -> Result<Option<(PipelineId, String)>, Failure> {
    for other in config
        .pipelines
        .keys()
        .filter(|other| **other != facts.pipeline)
    {
        let theirs = reader.peek(other).await?;
        let theirs = theirs.map(|facts| facts.manifest.sinks).unwrap_or_default();
        let mut own = facts
            .manifest
            .sinks
            .iter()
            .filter(|sink| !sink.dead_letters);
        if let Some(sink) = own.find(|sink| theirs.iter().any(|it| it.writes_where(sink))) {
            return Ok(Some((other.clone(), sink.shown().to_string())));
        }
    }
    Ok(None)
}

/// The names of the sinks whose table the operator must create.
pub(super) fn sinks_without_create(pipeline: &PipelineConfig) -> Vec<String> {
    let sinks = pipeline
        .sinks
        .iter()
        .filter(|(_, sink)| !sink.creates_table());
    sinks.map(|(name, _)| name.to_string()).collect()
}
