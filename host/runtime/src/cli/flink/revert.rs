//! `weir flink revert` gives a pipeline that has moved to Flink back to Weir's own hosts.
//! docs/internals/design/flink.md describes the state that remains if the command is killed after
//! each of its steps.

use std::sync::Arc;

use serde_json::json;
use weir_config::LedgerConfig;
use weir_ledger::Ledger;
use weir_pipeline::lease::Lease;
use weir_pipeline::moving::Moving;
use weir_protocol::{Epoch, PipelineFacts, PipelineId, Positions};
use weir_steps::position::after_skip;

use super::args::RevertArgs;
use super::client::{self, FlinkClient};
use super::job::FlinkJob;
use super::{cannot_move, not_possible};
use crate::cli::Failure;
use crate::cli::access::{PipelineAccess, with_pipeline};
use crate::cli::confirm::confirm;
use crate::cli::ledger::read_history;
use crate::cli::output::Output;
use crate::error::Exit;

pub(super) async fn revert(args: &RevertArgs, output: Output) -> Result<Exit, Failure> {
    let config = args.config.ledger()?;
    with_pipeline(&config, &args.pipeline, async |access| {
        revert_with(args, access, output).await
    })
    .await
}

async fn revert_with(
    args: &RevertArgs,
    access: &PipelineAccess,
    output: Output,
) -> Result<Exit, Failure> {
    let id = &args.pipeline;
    let config = &access.config;
    let facts = read_history(config, id).await?;
    if !facts.manifest.past.moved {
        return Err(cannot_move(format!("pipeline {id} has not moved to Flink")));
    }
    // Weir 0.3.0 did not store the location of the job's register in the ledger. For a pipeline
    // that it moved, only the flags can name that folder.
    let is_known = facts.manifest.past.destination.is_some()
        || args.flink.checkpoints.is_some()
        || !args.flink.option.is_empty();
    let inspects_job = args.savepoint.is_some() || (is_known && !args.force);
    let place = if args.savepoint.is_some() {
        "from the savepoint".to_owned()
    } else {
        format!(
            "from where it stopped before the move, after epoch {}",
            facts.head.epoch
        )
    };
    if !inspects_job {
        tracing::warn!(
            "Weir will not check the Flink job, so cancel that job first. `weir run` will write \
             every record again that the job has committed"
        );
    }
    confirm(
        &format!(
            "`weir run` will continue pipeline {id} {place}. The pipeline's checkpoints on Flink \
             can no longer be used."
        ),
        args.yes,
    )?;
    let epoch = access
        .with_lease(async |ledger, lease| {
            let positions = if inspects_job {
                settle(args, &facts).await?
            } else {
                Positions::new()
            };
            record_return(ledger, lease, config, id, facts.clone(), positions).await
        })
        .await?;
    match output.json {
        true => output.value(&json!({ "pipeline": id, "epoch": epoch })),
        false if access.is_paused() => output.tell(&format!(
            "{id}: the host runs this pipeline again {}",
            access.next_start(id)
        )),
        false => output.tell(&format!("{id}: `weir run` can run this pipeline again")),
    }
    Ok(Exit::Done)
}

/// Writes the job's last `positions` to the ledger, and then clears the pipeline's flag `moved`.
/// In that order, hosts refuse the pipeline until the ledger has the positions. Returns the epoch
/// from which hosts continue.
async fn record_return(
    ledger: &Arc<dyn Ledger>,
    lease: &Lease,
    config: &LedgerConfig,
    id: &PipelineId,
    mut facts: PipelineFacts,
    positions: Positions,
) -> Result<Epoch, Failure> {
    if !positions.is_empty() {
        let moving = Moving {
            ledger,
            lease,
            pipeline: id,
            known: Some(&facts),
        };
        moving
            .record(&facts.manifest, positions)
            .await
            .map_err(not_possible)?;
        facts = read_history(config, id).await?;
    }
    let mut manifest = facts.manifest.clone();
    manifest.past.moved = false;
    manifest.past.destination = None;
    let moving = Moving {
        ledger,
        lease,
        pipeline: id,
        known: Some(&facts),
    };
    moving
        .record(&manifest, Positions::new())
        .await
        .map_err(not_possible)?;
    Ok(facts.head.epoch)
}

/// Commits or aborts the transactions that the job has left, and returns the savepoint's positions.
/// Without a savepoint, it returns no positions.
async fn settle(args: &RevertArgs, facts: &PipelineFacts) -> Result<Positions, Failure> {
    let earlier = facts.manifest.past.destination.clone().unwrap_or_default();
    let flink = args.flink.clone().with_defaults_from(&earlier);
    let savepoint = args.savepoint.as_deref();
    let job = FlinkJob::load(&args.config.config, Some(&args.pipeline), &flink, false).await?;
    let client = FlinkClient::find(&flink, job.flink_settings(&flink, None))?;
    let stored = job.stored().await?;
    let has_ended = if args.ended {
        Ok(())
    } else {
        client.refuse_running().await?
    };
    match (has_ended, savepoint) {
        (Ok(()), _) => {}
        // Continuing is safe, because the connector's register fences off a job that still runs.
        (Err(_), None) => tracing::warn!(
            "Flink cannot list the cluster's jobs. Cancel this pipeline's job when the cluster is \
             back"
        ),
        (Err(printed), _) => {
            return Err(client::refused(format!(
                "Flink cannot report whether the job has ended. If its cluster no longer exists, \
                 add `--ended`:{printed}"
            )));
        }
    }
    let handover = if savepoint.is_some() {
        Some(job.handover(&stored, false).await?)
    } else {
        None
    };
    let description = job.description(
        handover.as_ref(),
        &flink,
        &flink.destination(earlier.id),
        savepoint,
    );
    let reached = client
        .ask(
            "revert",
            &description,
            "the pipeline cannot move back from Flink yet",
        )
        .await?;
    let Some(handover) = handover else {
        return Ok(Positions::new());
    };
    let all = handover
        .positions_at(&reached)
        .map(|(split, position, number)| {
            (
                split.clone(),
                after_skip(stored.decided.get(split), position, number),
            )
        });
    Ok(handover.beginnings.clone().into_iter().chain(all).collect())
}
