//! `weir flink submit` moves a pipeline to Flink. Every check that can refuse the move runs before
//! the ledger records it.

use std::path::Path;
use std::sync::Arc;

use serde_json::json;
use weir_config::{list, passwords};
use weir_ledger::Ledger;
use weir_pipeline::lease::Lease;
use weir_pipeline::moving::{Moving, require_settled};
use weir_pipeline::stop::Stop;
use weir_protocol::past::Destination;
use weir_protocol::{Manifest, PipelineFacts, PipelineId, Positions};

use super::args::SubmitArgs;
use super::client::{self, FlinkClient};
use super::job::{FlinkJob, Properties, StoredPipeline};
use super::{cannot_move, not_possible};
use crate::cli::Failure;
use crate::cli::access::{PipelineAccess, with_pipeline};
use crate::cli::output::Output;
use crate::error::{Exit, code};

pub(super) async fn submit(args: &SubmitArgs, output: Output) -> Result<Exit, Failure> {
    let job = FlinkJob::load(
        args.config.path(),
        args.pipeline.as_ref(),
        &args.flink,
        args.describe.is_some(),
    )
    .await?;
    let id = job.id();
    let settings = job.flink_settings(&args.flink, args.parallelism);
    check_secrets(&job, args)?;
    if let Some(file) = &args.describe {
        write(file, record_move(&job, args, None).await?, settings)?;
        match output.json {
            true => output.value(&json!({ "pipeline": id, "file": file.display().to_string() })),
            false => output.tell(&format!(
                "{id}: the description of its Flink job is in {}. From now on, `weir run` refuses \
                 to run this pipeline",
                file.display()
            )),
        }
        return Ok(Exit::Done);
    }
    let client = FlinkClient::find(&args.flink, settings)?;
    let job_id = client
        .run(
            &record_move(&job, args, Some(&client)).await?,
            args.savepoint.as_deref(),
            id,
        )
        .await?;
    output.data(&if output.json {
        json!({ "pipeline": id, "job": job_id }).to_string()
    } else {
        job_id
    });
    output.tell(&format!(
        "{id}: runs on Flink. From now on, `weir run` refuses to run this pipeline"
    ));
    Ok(Exit::Done)
}

/// Records the move in the ledger, and returns the job's description. `client` is `None` for
/// `--describe`, which contacts no cluster.
async fn record_move(
    job: &FlinkJob,
    args: &SubmitArgs,
    client: Option<&FlinkClient>,
) -> Result<Properties, Failure> {
    with_pipeline(&job.ledger, job.id(), async |access| {
        record_move_with(job, args, client, access).await
    })
    .await
}

async fn record_move_with(
    job: &FlinkJob,
    args: &SubmitArgs,
    client: Option<&FlinkClient>,
    access: &PipelineAccess,
) -> Result<Properties, Failure> {
    let stored = job.stored().await?;
    let known = stored.facts.as_ref();
    let has_moved = known.is_some_and(|facts| facts.manifest.past.moved);
    check_repeat(job.id(), args, has_moved)?;
    let (manifest, earlier) = moved_manifest(job, args, known)?;
    let record = async |ledger: &Arc<dyn Ledger>, lease: &Lease, beginnings| {
        // If a host has run meanwhile, the generation differs and the ledger refuses.
        Moving {
            ledger,
            lease,
            pipeline: job.id(),
            known,
        }
        .record(&manifest, beginnings)
        .await
        .map_err(not_possible)
    };
    if known.is_some() && !has_moved {
        // The lease comes first, so that a running host is named as the reason.
        return access
            .with_lease(async |ledger, lease| {
                let (beginnings, description) =
                    prepare(job, args, client, &stored, &earlier).await?;
                record(ledger, lease, beginnings)
                    .await
                    .map(|()| description)
            })
            .await;
    }
    // A repeated submit usually changes nothing in the ledger. The lease is taken only if it does,
    // so that a host can keep running the ledger's other pipelines.
    let (beginnings, description) = prepare(job, args, client, &stored, &earlier).await?;
    let has_new_folder = |now: &Destination| {
        !earlier.id.is_empty()
            && (&now.register, &now.checkpoints) != (&earlier.register, &earlier.checkpoints)
    };
    let has_new_positions = args.savepoint.is_none() && !beginnings.is_empty();
    let has_new_destination = manifest
        .past
        .destination
        .as_deref()
        .is_some_and(has_new_folder);
    if !has_moved || has_new_positions || has_new_destination {
        // A pipeline that has never run may have no ledger yet.
        weir_service::ledger::open(&job.ledger).await?;
        access
            .with_lease(async |ledger, lease| record(ledger, lease, beginnings).await)
            .await?;
    }
    Ok(description)
}

/// Returns the manifest that marks the pipeline as moved, and the destination that the ledger had
/// before. If the pipeline has not moved yet, that destination is new, with a random id.
fn moved_manifest(
    job: &FlinkJob,
    args: &SubmitArgs,
    known: Option<&PipelineFacts>,
) -> Result<(Manifest, Destination), Failure> {
    let mut manifest = known.map_or_else(
        || job.first_manifest(),
        |facts| Manifest {
            window: None,
            ..facts.manifest.clone()
        },
    );
    let has_moved = std::mem::replace(&mut manifest.past.moved, true);
    if !has_moved {
        let id =
            getrandom::u64().map_err(|error| not_possible(Stop::internal(error.to_string())))?;
        manifest.past.destination = Some(args.flink.destination(format!("{id:016x}")).into());
    }
    let earlier = manifest.past.destination.clone().unwrap_or_default();
    // These flags start a job without a savepoint, so it uses the folders that this command names.
    if args.again || args.describe.is_some() {
        manifest.past.destination = Some(args.flink.destination(earlier.id.clone()).into());
    }
    Ok((manifest, *earlier))
}

/// Checks that the ledger, Kafka and the cluster allow the move. Returns the start positions that
/// the ledger lacks, and the job's description.
async fn prepare(
    job: &FlinkJob,
    args: &SubmitArgs,
    client: Option<&FlinkClient>,
    stored: &StoredPipeline,
    to: &Destination,
) -> Result<(Positions, Properties), Failure> {
    if let Some(facts) = &stored.facts {
        require_settled(facts).map_err(not_possible)?;
    }
    let has_moved = stored
        .facts
        .as_ref()
        .is_some_and(|facts| facts.manifest.past.moved);
    let handover = job.handover(stored, !has_moved || args.again).await?;
    let mut description =
        job.description(Some(&handover), &args.flink, to, args.savepoint.as_deref());
    description.insert(
        "repeatable".to_owned(),
        (args.again || client.is_none()).to_string(),
    );
    if args.savepoint.is_some()
        && description
            .get("bounded")
            .is_some_and(|bounded| bounded == "true")
    {
        tracing::warn!(
            "after a restore, Flink may never end a source with `follow: false` (FLINK-31006). \
             Run `flink stop` when the job has read all records"
        );
    }
    if let Some(client) = client {
        let unanswered = |printed| {
            client::refused(format!(
                "Flink cannot list the cluster's jobs, so nothing was changed:{printed}"
            ))
        };
        client.refuse_running().await?.map_err(unanswered)?;
        let reached = client
            .ask(
                "check",
                &description,
                "Flink cannot run the job, so nothing was changed in the ledger",
            )
            .await?;
        if !reached.is_empty() {
            description.extend(job.jumps(stored, &handover, &reached).await?);
        }
    }
    Ok((handover.beginnings, description))
}

/// Writes the file of `--describe`: the job's description without the keys for this machine, and
/// Flink's settings.
fn write(file: &Path, mut description: Properties, settings: Properties) -> Result<(), Failure> {
    description.retain(|key, _| !key.starts_with("client."));
    description.extend(
        settings
            .into_iter()
            .map(|(key, value)| (format!("flink.{key}"), value)),
    );
    std::fs::write(file, client::as_text(&description, true)).map_err(|error| {
        cannot_move(format!(
            "cannot write {}: {error}. The pipeline has moved; repeat the command with another \
             file",
            file.display()
        ))
    })
}

/// Warns about secrets that are written literally, because they become a part of the job. With
/// `--describe` they would end up in a file, so they are an error.
fn check_secrets(job: &FlinkJob, args: &SubmitArgs) -> Result<(), Failure> {
    let flags = args
        .flink
        .option
        .iter()
        .chain(&args.flink.define)
        .filter(|(key, value)| passwords::is_literal(key, value));
    let keys = Vec::from_iter(
        job.options
            .literal_secrets
            .iter()
            .chain(flags.map(|(key, _)| key))
            .map(String::as_str),
    );
    let message = format!(
        "the secret in {} would be stored in the Flink job as plain text. Write `${{NAME}}` or \
         `${{file:PATH}}` there instead",
        list(keys.iter().copied())
    );
    match (keys.is_empty(), &args.describe) {
        (true, _) => {}
        (false, None) => tracing::warn!("{message}"),
        (false, Some(_)) => {
            return Err(Failure::config_refused(code::CONFIG_NOT_ON_FLINK, message));
        }
    }
    Ok(())
}

/// Requires `--savepoint`, `--again` or `--describe` for a pipeline that has already moved, because
/// a second job from the ledger's offsets would duplicate what the first has committed. Refuses
/// `--savepoint` for a pipeline that has not moved.
fn check_repeat(id: &PipelineId, args: &SubmitArgs, has_moved: bool) -> Result<(), Failure> {
    let message = match (has_moved, args.savepoint.is_some()) {
        (true, false) if !args.again && args.describe.is_none() => format!(
            "pipeline {id} has moved to Flink already. To continue its job, pass `--savepoint \
             PATH` with a savepoint or a retained checkpoint. If the job has committed nothing, \
             pass `--again` to start at the offsets in the ledger"
        ),
        (false, true) => format!(
            "pipeline {id} has not moved to Flink, so its job must start at the offsets in the \
             ledger. Remove `--savepoint`"
        ),
        _ => return Ok(()),
    };
    Err(cannot_move(message))
}
