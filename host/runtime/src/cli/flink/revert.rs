//! Gives a moved pipeline back to hosts. Design note 36 says what a kill leaves after each step.

use std::sync::Arc;

use serde_json::json;
use weir_config::{Draft, ProcessVariables};
use weir_ledger::Ledger;
use weir_pipeline::lease::Lease;
use weir_pipeline::moving::Moving;
use weir_protocol::{PipelineFacts, Positions};
use weir_steps::position::after_skip;

use super::args::RevertArgs;
use super::client::{self, Client};
use super::job::Job;
use super::{cannot_move, not_possible};
use crate::cli::Failure;
use crate::cli::confirm::confirm;
use crate::cli::ledger::{self, alone, history};
use crate::cli::output::Output;
use crate::error::Exit;

pub(super) async fn revert(args: &RevertArgs, output: Output) -> Result<Exit, Failure> {
    let (id, config) = (
        &args.pipeline,
        Draft::read(&args.config.config, &ProcessVariables)?.ledger()?,
    );
    let read = async || history(ledger::look(&config).await?.as_ref(), id).await;
    let facts = read().await?;
    if !facts.manifest.past.moved {
        return Err(cannot_move(format!("pipeline {id} has not moved to Flink")));
    }
    // Weir 0.3.0 has not noted where its register is.
    let is_known = facts.manifest.past.destination.is_some()
        || args.flink.checkpoints.is_some()
        || !args.flink.option.is_empty();
    let looks = args.savepoint.is_some() || is_known && !args.force;
    let place = if args.savepoint.is_some() {
        "at the savepoint".to_owned()
    } else {
        format!("where they stopped, after epoch {}", facts.head.epoch)
    };
    if !looks {
        tracing::warn!(
            "Weir does not look at the job. Cancel it first; hosts will write every record again \
             that it has committed"
        );
    }
    confirm(
        &format!(
            "Hosts will continue pipeline {id} {place}. Its checkpoints on Flink can no longer be \
             used."
        ),
        args.yes,
    )?;
    let epoch = alone(
        ledger::open(&config).await?,
        &config,
        async |ledger: &Arc<dyn Ledger>, lease: &Lease| {
            let (positions, mut facts) = (
                if looks {
                    settle(args, &facts).await?
                } else {
                    Positions::new()
                },
                facts.clone(),
            );
            // Hosts refuse the pipeline until the ledger has the positions.
            if !positions.is_empty() {
                Moving {
                    ledger,
                    lease,
                    pipeline: id,
                    known: Some(&facts),
                }
                .record(&facts.manifest, positions)
                .await
                .map_err(not_possible)?;
                facts = read().await?;
            }
            let mut manifest = facts.manifest.clone();
            (manifest.past.moved, manifest.past.destination) = (false, None);
            Moving {
                ledger,
                lease,
                pipeline: id,
                known: Some(&facts),
            }
            .record(&manifest, Positions::new())
            .await
            .map_err(not_possible)?;
            Ok(facts.head.epoch)
        },
    )
    .await?;
    match output.json {
        true => output.data(&json!({ "pipeline": id, "epoch": epoch }).to_string()),
        false => output.tell(&format!("{id}: hosts may run this pipeline again")),
    }
    Ok(Exit::Done)
}

/// Ends the job's transactions, and returns the savepoint's positions.
async fn settle(args: &RevertArgs, facts: &PipelineFacts) -> Result<Positions, Failure> {
    let earlier = facts.manifest.past.destination.clone().unwrap_or_default();
    let (flink, savepoint) = (
        args.flink.clone().or_those_of(&earlier),
        args.savepoint.as_deref(),
    );
    let job = Job::load(&args.config.config, Some(&args.pipeline), &flink, false).await?;
    let (client, stored) = (
        Client::find(&flink, job.flink_settings(&flink, None))?,
        job.stored().await?,
    );
    match (
        if args.ended {
            Ok(())
        } else {
            client.refuse_running().await?
        },
        savepoint,
    ) {
        (Ok(()), _) => {}
        // The register bars a job that still runs.
        (Err(_), None) => tracing::warn!(
            "Flink cannot list the cluster's jobs. Cancel this pipeline's job when the cluster is \
             back"
        ),
        (Err(said), _) => {
            return Err(client::refused(format!(
                "Flink cannot say whether the job has ended. If its cluster is gone, add \
                 `--ended`:{said}"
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
        (&flink.destination(earlier.id), savepoint),
    );
    let reached = client
        .ask("revert", &description, "the pipeline cannot come back yet")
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
