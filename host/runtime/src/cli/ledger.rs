//! Ledger access for the operator commands.

use std::sync::Arc;

use weir_config::LedgerConfig;
use weir_ledger::{Ledger, LedgerError, LedgerReader};
use weir_pipeline::host_status::HostStatus;
use weir_pipeline::queue;
use weir_pipeline::stop::Stop;
use weir_protocol::window::WindowState;
use weir_protocol::{PipelineFacts, PipelineId, PipelineState};
use weir_service::ledger;

use super::Failure;
use crate::error::{Exit, code};

/// Opens an existing ledger read-only.
pub(super) async fn open_read_only(
    config: &LedgerConfig,
) -> Result<Box<dyn LedgerReader>, Failure> {
    ledger::open_reader(config)
        .await?
        .ok_or_else(|| missing(config))
}

/// Opens an existing ledger for writing.
pub(super) async fn open(config: &LedgerConfig) -> Result<Arc<dyn Ledger>, Failure> {
    ledger::open_existing(config)
        .await?
        .ok_or_else(|| missing(config))
}

pub(super) fn missing(config: &LedgerConfig) -> Failure {
    let message = format!("there is no ledger at {config}; the first `weir run` creates it");
    Failure::Coded {
        code: code::LEDGER_MISSING,
        message,
        exit: Exit::LedgerRefused,
    }
}

/// Reads all stored facts about a pipeline. Fails if the ledger does not know the pipeline.
pub(super) async fn history(
    reader: &dyn LedgerReader,
    pipeline: &PipelineId,
) -> Result<PipelineFacts, Failure> {
    if let Some(facts) = reader.history(pipeline).await? {
        return Ok(facts);
    }
    let known = reader.pipelines().await?;
    Err(unknown_pipeline(
        pipeline,
        "the ledger",
        known.iter().map(|summary| summary.pipeline.as_str()),
    ))
}

/// Like [`history`], with a reader of its own.
pub(super) async fn read_history(
    config: &LedgerConfig,
    pipeline: &PipelineId,
) -> Result<PipelineFacts, Failure> {
    history(&*open_read_only(config).await?, pipeline).await
}

/// Reads the facts of the pipeline `id`, followed by those of the queue pipelines that
/// `weir replay` has created for it.
pub(super) async fn with_queues(
    reader: &dyn LedgerReader,
    id: &PipelineId,
) -> Result<Vec<PipelineFacts>, Failure> {
    let mut all = vec![history(reader, id).await?];
    for summary in reader
        .pipelines()
        .await?
        .iter()
        .filter(|other| queue::is_of(other.pipeline.as_str(), id.as_str()))
    {
        let facts = history(reader, &summary.pipeline).await?;
        // Long pipeline names can share the prefix that names a queue, so check the queue's source
        // too.
        if facts.manifest.source == queue::identity(id) {
            all.push(facts);
        }
    }
    Ok(all)
}

/// What the holder of the lease has reported last. It is empty if there is no report.
pub(super) async fn host_status(reader: &dyn LedgerReader) -> Result<HostStatus, Failure> {
    Ok(HostStatus::read(
        &reader.host_status().await?.unwrap_or_default(),
    ))
}

/// The window state of the pipeline's newest decision, or an empty state if it has none.
pub(super) fn window_state(facts: &PipelineFacts) -> Result<WindowState, Failure> {
    Ok(PipelineState::from_facts(facts)?
        .window()
        .cloned()
        .unwrap_or_default())
}

/// The error for a pipeline that `place`, such as the ledger, does not have. It suggests a similar
/// name, or lists the known ones.
pub(super) fn unknown_pipeline<'a>(
    pipeline: &PipelineId,
    place: &str,
    known: impl Iterator<Item = &'a str> + Clone,
) -> Failure {
    let help = match weir_config::nearest(pipeline.as_str(), known.clone()) {
        Some(near) => format!("did you mean `{near}`?"),
        None => format!("it has {}", weir_config::list(known)),
    };
    let message = format!("{place} has no pipeline `{pipeline}`; {help}");
    Failure::usage(code::USAGE_UNKNOWN_PIPELINE, message)
}

/// Converts an error of the ledger into the failure of a command.
pub(super) fn ledger_failure(error: impl Into<LedgerError>) -> Failure {
    stopped(Stop::from_ledger(error.into()))
}

/// The failure of a command that the state of the ledger has stopped.
pub(super) fn stopped(stop: Stop) -> Failure {
    Failure::Coded {
        code: stop.code,
        message: stop.message,
        exit: Exit::LedgerRefused,
    }
}
