//! `weir flink submit` moves a pipeline to a cluster, and `weir flink revert` gives it back to hosts.
//!
//! `args` has the flags. `job` describes the pipeline for the connector, and `client` runs Flink's own
//! command. Everything that can refuse the move comes before the ledger records it.

pub(super) mod args;
mod client;
mod job;

use std::sync::Arc;

use serde_json::json;
use weir_ledger::Ledger;
use weir_pipeline::codes::MOVE_NOT_POSSIBLE;
use weir_pipeline::lease::Lease;
use weir_pipeline::moving::{Moving, require_settled};
use weir_pipeline::stop::Stop;
use weir_protocol::{Manifest, PipelineFacts, PipelineId};

use super::Failure;
use super::confirm::confirm;
use super::ledger::{self, alone, history, refused};
use super::output::Output;
use crate::config::{Draft, ProcessVariables};
use crate::error::Exit;
use args::{FlinkCommand, RevertArgs, SubmitArgs};
use client::Client;
use job::Job;

pub(super) async fn flink(command: FlinkCommand, output: Output) -> Result<Exit, Failure> {
    match command {
        FlinkCommand::Submit(args) => submit(&args, output).await,
        FlinkCommand::Revert(args) => revert(&args, output).await,
    }
}

async fn submit(args: &SubmitArgs, output: Output) -> Result<Exit, Failure> {
    let job = Job::load(args).await?;
    let client = Client::find(args, job.flink_settings(args))?;
    let (id, config) = (job.id(), &job.ledger);
    let (known, sighting) = match crate::ledger::open_existing(config).await.map_err(refused)? {
        Some(ledger) => (ledger.peek(id).await.map_err(refused)?, ledger.sighting(id).await.map_err(refused)?),
        None => (None, None),
    };
    let has_moved = known.as_ref().is_some_and(|facts| facts.manifest.past.moved);
    check_repeat(id, args, has_moved)?;
    let prepare = async || {
        known.iter().try_for_each(require_settled).map_err(not_possible)?;
        let handover = job.handover(known.as_ref(), sighting.as_deref(), args.savepoint.is_none()).await?;
        let description = client.check(&job.description(&handover, &args.option)).await?;
        Ok::<_, Failure>((handover.beginnings, description))
    };
    let record = async |ledger: &Arc<dyn Ledger>, lease: &Lease, beginnings| {
        let mut manifest = known.as_ref().map_or_else(|| job.first_manifest(), |facts| Manifest { window: None, ..facts.manifest.clone() });
        manifest.past.moved = true;
        // If a host has run meanwhile, the generation differs and the ledger refuses.
        Moving { ledger, lease, pipeline: id, known: known.as_ref() }.record(&manifest, beginnings).await.map_err(not_possible)
    };
    let description = if known.is_some() && !has_moved {
        // The lease comes first, so that a running host is named as the reason.
        alone(ledger::open(config).await?, config, async |ledger, lease| {
            let (beginnings, description) = prepare().await?;
            record(ledger, lease, beginnings).await.map(|()| description)
        })
        .await?
    } else {
        // A later submit mostly changes nothing, so a host may keep running the ledger's other pipelines.
        let (beginnings, description) = prepare().await?;
        if !has_moved || args.savepoint.is_none() && !beginnings.is_empty() {
            let ledger = crate::ledger::open(config).await.map_err(refused)?;
            alone(ledger, config, async |ledger, lease| record(ledger, lease, beginnings).await).await?;
        }
        description
    };
    let job_id = client.run(&description, args.savepoint.as_deref(), id).await?;
    output.data(&if output.json { json!({ "pipeline": id, "job": job_id }).to_string() } else { job_id });
    output.tell(&format!("{id}: submitted to Flink. Hosts now refuse this pipeline; `flink list` shows whether its job runs"));
    Ok(Exit::Done)
}

/// A second job from the ledger's offsets would write again what the first has committed.
fn check_repeat(id: &PipelineId, args: &SubmitArgs, has_moved: bool) -> Result<(), Failure> {
    let message = match (has_moved, args.savepoint.is_some()) {
        (true, false) if !args.again => format!(
            "pipeline {id} has moved to Flink already. Continue its job with `--savepoint PATH`, which also takes a retained checkpoint. \
             If the job has committed nothing, `--again` starts at the ledger's offsets"
        ),
        (false, true) => format!("pipeline {id} has not moved to Flink, so no savepoint is newer than its ledger. Leave out `--savepoint`"),
        _ => return Ok(()),
    };
    Err(cannot_move(message))
}

async fn revert(args: &RevertArgs, output: Output) -> Result<Exit, Failure> {
    let (id, config) = (&args.pipeline, Draft::read(&args.config.config, &ProcessVariables)?.ledger()?);
    let facts: PipelineFacts = history(ledger::look(&config).await?.as_ref(), id).await?;
    if !facts.manifest.past.moved {
        return Err(cannot_move(format!("pipeline {id} has not moved to Flink")));
    }
    let consequences = format!(
        "Hosts will continue pipeline {id} where they stopped, after epoch {}. They write every record again that its Flink job has \
         committed. Cancel that job first.",
        facts.head.epoch
    );
    confirm(&consequences, args.yes)?;
    let mut manifest = facts.manifest.clone();
    manifest.past.moved = false;
    alone(ledger::open(&config).await?, &config, async |ledger, lease| {
        Moving { ledger, lease, pipeline: id, known: Some(&facts) }.record(&manifest, Default::default()).await.map_err(not_possible)
    })
    .await?;
    match output.json {
        true => output.data(&json!({ "pipeline": id, "epoch": facts.head.epoch }).to_string()),
        false => output.tell(&format!("{id}: hosts may run this pipeline again")),
    }
    Ok(Exit::Done)
}

fn cannot_move(message: String) -> Failure {
    Failure::Coded { code: MOVE_NOT_POSSIBLE, message, exit: Exit::NotPossible }
}

fn not_possible(stop: Stop) -> Failure {
    Failure::Coded { code: stop.code, message: stop.message, exit: Exit::NotPossible }
}
