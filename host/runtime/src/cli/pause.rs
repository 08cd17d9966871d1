//! `weir pause PIPELINE` and `weir resume PIPELINE` stop and start one pipeline, or all copies of a
//! pattern, while the host runs the others.

use std::time::Duration;

use clap::Args;
use serde_json::json;
use tokio::time::Instant;
use weir_config::{Draft, LedgerConfig};
use weir_ledger::{Holder, LedgerReader, Times};
use weir_pipeline::codes::PAUSE_INCOMPLETE;
use weir_pipeline::owed::Owed;
use weir_pipeline::stop::Stop;
use weir_protocol::PipelineId;
use weir_service::clock;
use weir_service::supervisor::{self, RunError};
use weir_service::units::{grouped, time};

use super::Failure;
use super::access::{with_notice, with_pipeline};
use super::args::{ConfigArgs, EngineArgs, PipelineArgs};
use super::copies::{copies, paused_pattern};
use super::ledger::{
    host_status, ledger_failure, open, open_read_only, unknown_pipeline, with_queues,
};
use super::one_shot::settle;
use super::output::Output;
use super::reload::command::reload_if_changed;
use crate::error::Exit;

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(200);

// Each command that pauses a pipeline has these arguments.
#[derive(Clone, Debug, Args)]
pub(super) struct PauseArgs {
    /// The name of the pipeline
    pub(super) pipeline: PipelineId,
    /// How long to wait until the pause is complete, such as `30s`; the pause stays in force after
    /// a timeout
    #[arg(long, value_name = "TIME", default_value = "2m")]
    pub(super) timeout: humantime::Duration,
    #[command(flatten)]
    pub(super) config: ConfigArgs,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
}

impl PauseArgs {
    /// Records the pause, and waits until the pipeline's transactions are committed or aborted.
    pub(super) async fn complete(&self) -> Result<(), Failure> {
        let (draft, config, reader) = open_for(&self.config, &self.pipeline).await?;
        let ledger = open(&config).await?;
        let deadline = clock::now() + *self.timeout;
        let wait = async |id: &PipelineId| {
            if with_notice(id, wait_for_host(id, deadline, &*reader)).await? {
                return Ok(());
            }
            complete_without_host(self, id, &config, &*reader).await
        };
        ledger.pause(&self.pipeline).await?;
        wait(&self.pipeline).await?;
        // The host starts no further copy once it has followed the pattern's pause. Each copy also
        // needs a pause of its own, whose lease the commands take.
        let copies = copies(&self.pipeline, (&self.config.config, &draft), &*reader).await?;
        for copy in &copies {
            ledger.pause(copy).await?;
        }
        for copy in &copies {
            wait(copy).await?;
        }
        Ok(())
    }
}

/// Whether the ledger has a pause for the pipeline, complete or not.
pub(super) async fn is_paused(reader: &dyn LedgerReader, id: &PipelineId) -> Result<bool, Failure> {
    Ok(reader.pauses().await?.contains_key(id))
}

/// Ends a pause, so that a running host starts the pipeline again.
pub(super) async fn end_pause(config: &LedgerConfig, id: &PipelineId) -> Result<(), Failure> {
    let claim = supervisor::command_claim(&open(config).await?)?;
    let resumed = with_notice(id, weir_pipeline::pause::resume(&claim, id)).await;
    resumed.map_err(RunError::from)?;
    Ok(())
}

pub(super) async fn pause(args: PauseArgs, output: Output) -> Result<Exit, Failure> {
    let id = &args.pipeline;
    args.complete().await?;
    output.result(
        &json!({ "pipeline": id, "paused": true }),
        &format!(
            "{id}: paused, with no pending commits or aborts; `weir resume {id}` starts it again"
        ),
    );
    Ok(Exit::Done)
}

pub(super) async fn resume(args: PipelineArgs, output: Output) -> Result<Exit, Failure> {
    let id = &args.pipeline;
    let (draft, config, reader) = open_for(&args.config, id).await?;
    let pauses = reader.pauses().await?;
    let mut paused = copies(id, (&args.config.config, &draft), &*reader).await?;
    paused.push(id.clone());
    paused.retain(|id| pauses.contains_key(id));
    let was_paused = !paused.is_empty();
    if was_paused {
        reload_if_changed(&args.config, &*reader, output).await?;
    }
    for id in &paused {
        end_pause(&config, id).await?;
    }
    let paused_pattern = paused_pattern(id, &draft, &pauses);
    if output.json {
        let is_paused = paused_pattern.is_some();
        let data = json!({ "pipeline": id, "paused": is_paused, "was_paused": was_paused });
        output.value(&data);
        return Ok(Exit::Done);
    }
    let result = match living_host(&*reader).await? {
        _ if let Some(pattern) = paused_pattern => {
            &format!("stays paused with its pattern, until you run `weir resume {pattern}`")
        }
        _ if !was_paused => "was not paused, so nothing has changed",
        Some(_) => "resumed; `weir status` shows its progress",
        None => "resumed; no host is running, so the next `weir run` starts it",
    };
    output.tell(&format!("{id}: {result}"));
    Ok(Exit::Done)
}

/// Opens the ledger for reading. Fails unless the configuration or the ledger has the pipeline, so
/// that a misspelled name does not look like a success.
async fn open_for(
    args: &ConfigArgs,
    id: &PipelineId,
) -> Result<(Draft, LedgerConfig, Box<dyn LedgerReader>), Failure> {
    let draft = args.draft()?;
    let mut names = draft.pipeline_names();
    let config = draft.clone().ledger()?;
    let reader = open_read_only(&config).await?;
    let paused = reader.pauses().await?;
    names.extend(paused.keys().map(PipelineId::to_string));
    // A replay queue has no pause of its own. The pause of its pipeline covers it.
    let facts = reader.peek(id).await?;
    let is_stored = facts.is_some()
        && !names
            .iter()
            .any(|name| weir_pipeline::queue::is_of(id.as_str(), name));
    if !is_stored && !names.iter().any(|name| name == id.as_str()) {
        let known = names.iter().map(String::as_str);
        return Err(unknown_pipeline(id, "the configuration", known));
    }
    Ok((draft, config, reader))
}

/// The holder of the ledger's lease, unless that process has provably ended.
pub(super) async fn living_host(reader: &dyn LedgerReader) -> Result<Option<Holder>, Failure> {
    let holder = reader.holder().await?;
    let here = Holder::this_process().ok();
    Ok(holder.filter(|holder| here.is_none_or(|here| !holder.is_gone(&here))))
}

/// Waits until the host has completed the pause. Returns `false` if no host is running.
async fn wait_for_host(
    id: &PipelineId,
    deadline: Instant,
    reader: &dyn LedgerReader,
) -> Result<bool, Failure> {
    loop {
        let Some(pause) = reader.pauses().await?.remove(id) else {
            return Err(ledger_failure(weir_ledger::LedgerError::NotPaused {
                pipeline: id.clone(),
            }));
        };
        let Some(host) = living_host(reader).await? else {
            return Ok(false);
        };
        let pending = pending(reader, id).await?;
        if pause.is_released && pending.is_empty() {
            return Ok(true);
        }
        if clock::now() >= deadline {
            return Err(match pause.is_released {
                true => incomplete(id, &pending, &last_error(reader, id).await?),
                false => RunError::from(Stop::not_released(id, &host)).into(),
            });
        }
        clock::sleep(POLL_INTERVAL).await;
    }
}

/// Does a host's part of the pause in this process.
async fn complete_without_host(
    args: &PauseArgs,
    id: &PipelineId,
    config: &LedgerConfig,
    reader: &dyn LedgerReader,
) -> Result<(), Failure> {
    with_pipeline(config, id, async |access| {
        if pending(reader, id).await?.is_empty() {
            return Ok(());
        }
        let errors = settle(access, &args.config.config, &args.engine, id).await?;
        match pending(reader, id).await? {
            none if none.is_empty() => Ok(()),
            pending => Err(incomplete(id, &pending, &errors)),
        }
    })
    .await
}

/// Describes the pending commits and aborts of a pipeline and its replay queues.
async fn pending(reader: &dyn LedgerReader, id: &PipelineId) -> Result<Vec<String>, Failure> {
    let mut lines = Vec::new();
    if reader.peek(id).await?.is_none() {
        return Ok(lines);
    }
    for facts in with_queues(reader, id).await? {
        let times: Times = reader.times(&facts.pipeline).await?;
        let owed = Owed::of(&facts, &times)?;
        for commit in &owed.transactions {
            let expiry = commit.left_ms.map_or_else(String::new, |left| {
                let left = time(Duration::from_millis(left));
                format!(", which its target may forget in {left}")
            });
            lines.push(format!(
                "the commit of epoch {} in sink {}, with {} records{expiry}",
                commit.epoch,
                commit.sink,
                grouped(commit.records)
            ));
        }
        let delay = if facts.manifest.after_silence {
            ". A host was replaced while it was silent, so Weir first waits until its calls must \
             have ended, which takes the sink's `limits.call`"
        } else {
            ""
        };
        for sweep in owed.sweeps.iter().chain(&owed.under_way) {
            lines.push(format!(
                "the abort of any transactions that generation {} has left{delay}",
                sweep.generation
            ));
        }
    }
    Ok(lines)
}

/// The error that the host reports for a pipeline, after a colon. It is empty if there is none.
async fn last_error(reader: &dyn LedgerReader, id: &PipelineId) -> Result<String, Failure> {
    let status = host_status(reader).await?;
    let note = status.get(id).and_then(|status| status.note.as_ref());
    Ok(note.map(|note| format!(": {note}")).unwrap_or_default())
}

fn incomplete(id: &PipelineId, pending: &[String], error: &str) -> Failure {
    let lines = String::from_iter(pending.iter().map(|line| format!("\n  - {line}")));
    Failure::not_possible(
        PAUSE_INCOMPLETE,
        format!(
            "pipeline {id} reads nothing now, but its pause is not complete{error}\n  These are \
             pending:{lines}\n  Fix the cause, and run `weir pause {id}` again"
        ),
    )
}
