//! `weir reset PIPELINE` starts a pipeline over. It changes the ledger, and deletes nothing in a
//! target.

use clap::Args;
use serde::Serialize;
use serde_json::json;
use weir_ledger::{Ledger, Times};
use weir_pipeline::deferred::is_deferred;
use weir_pipeline::owed::Owed;
use weir_pipeline::rewind::start_over;
use weir_protocol::{Answer, Epoch, PipelineFacts, PipelineId, PreparedHandle, Resolution, SinkId};
use weir_service::units::counted;

use super::Failure;
use super::access::PipelineAccess;
use super::args::{ConfigArgs, EngineArgs};
use super::confirm::confirm;
use super::ledger::{open_read_only, read_history, with_queues};
use super::one_shot::settle;
use super::output::Output;
use super::rewind::{not_done, not_possible, reposition, with_known_pipeline};
use crate::error::Exit;

#[derive(Debug, Args)]
pub(super) struct ResetArgs {
    /// The name of the pipeline
    pub(super) pipeline: PipelineId,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    pub(super) config: ConfigArgs,
    #[command(flatten)]
    engine: EngineArgs,
}

/// How many records a pipeline has delivered to one sink's target.
#[derive(Serialize)]
struct DeliveredRecords {
    sink: SinkId,
    target: String,
    records: u64,
    /// Whether `records` is exact. It is only a lower bound if the ledger no longer has all
    /// decisions, or if some replays cannot be counted.
    is_exact: bool,
}

pub(super) async fn reset(args: ResetArgs, output: Output) -> Result<Exit, Failure> {
    let config = args.config.ledger()?;
    with_known_pipeline(&config, &args.pipeline, async |access| {
        reset_with(&args, access, output).await
    })
    .await
}

async fn reset_with(
    args: &ResetArgs,
    access: &PipelineAccess,
    output: Output,
) -> Result<Exit, Failure> {
    let reader = open_read_only(&access.config).await?;
    let id = &args.pipeline;
    let (delivered_records, owes_commits) = reposition(access, id, async |ledger, _, _| {
        let all = with_queues(&*reader, id).await?;
        let delivered_records = delivered_records(&all);
        confirm(
            &format!(
                "Pipeline {id} will read its source from the beginning.{}",
                describe(&delivered_records)
            ),
            args.yes,
        )?;
        Ok((delivered_records, give_up_parts(&**ledger, &all).await?))
    })
    .await?;
    if owes_commits {
        commit_first(args, access).await?;
    }
    reposition(access, id, async |ledger, lease, facts| {
        start_over(ledger, lease, &facts)
            .await
            .map_err(|why| not_done(&facts, why))
    })
    .await?;
    output.result(
        &json!({ "pipeline": id, "targets": delivered_records }),
        &format!(
            "{id}: the pipeline reads its source from the beginning {}.{}",
            access.next_start(id),
            describe(&delivered_records)
        ),
    );
    Ok(Exit::Done)
}

/// Counts the records that each target has received since the pipeline last started from the
/// beginning, when the user may have emptied the targets. `all` is the result of [`with_queues`].
fn delivered_records(all: &[PipelineFacts]) -> Vec<DeliveredRecords> {
    let Some((own, replays)) = all.split_first() else {
        return Vec::new();
    };
    let last_start = own
        .decisions
        .iter()
        .rposition(|decision| decision.rewound_to == Some(Epoch::GENESIS));
    let since = own
        .decisions
        .get(last_start.unwrap_or(0)..)
        .unwrap_or_default();
    let has_all = last_start.is_some()
        || since
            .first()
            .is_none_or(|first| first.base == Epoch::GENESIS);
    // After an earlier reset, it is unknown whether a replay came before or after it.
    let counted_replays = if last_start.is_none() { replays } else { &[] };
    let replayed = counted_replays.iter().flat_map(|facts| &facts.decisions);
    let handles = Vec::from_iter(
        since
            .iter()
            .chain(replayed)
            .flat_map(|decision| decision.prepared()),
    );
    let delivered_to = |sink: &weir_protocol::SinkManifest| DeliveredRecords {
        sink: sink.sink.clone(),
        target: sink.shown().to_owned(),
        records: handles
            .iter()
            .copied()
            .filter(|handle| handle.transaction.sink == sink.sink)
            .map(PreparedHandle::records)
            .sum(),
        is_exact: has_all && (last_start.is_none() || replays.is_empty()),
    };
    own.manifest
        .sinks
        .iter()
        .filter(|sink| !sink.dead_letters)
        .map(delivered_to)
        .collect()
}

/// The warning that lists the records in each target, which the next run would duplicate.
fn describe(delivered_records: &[DeliveredRecords]) -> String {
    let line = |DeliveredRecords {
                    sink,
                    target,
                    records,
                    is_exact,
                }: &DeliveredRecords| {
        let at_least = if *is_exact { "" } else { "at least " };
        format!(
            "\n  - sink {sink} has written {at_least}{} to {target}",
            counted(*records, "record")
        )
    };
    format!(
        "{}\nWeir deletes nothing in the targets. Remove these records before the next run, or \
         they will be duplicated. The target of an idempotent sink may also hold records of an \
         incomplete checkpoint.",
        String::from_iter(delivered_records.iter().map(line))
    )
}

/// Marks the pending transactions of deferred sinks as committed, without sending their parts. They
/// hold nothing open at the target, and the source will provide their records again. Returns
/// whether other sinks still have transactions to commit.
async fn give_up_parts(ledger: &dyn Ledger, all: &[PipelineFacts]) -> Result<bool, Failure> {
    let mut owes_commits = false;
    for facts in all {
        for owed in Owed::of(facts, &Times::default())?.transactions {
            if facts.manifest.sink(&owed.sink).is_some_and(is_deferred) {
                ledger
                    .resolve(
                        &facts.pipeline,
                        &Resolution {
                            label: owed.label,
                            answer: Answer::Committed,
                        },
                    )
                    .await?;
            } else {
                owes_commits = true;
            }
        }
    }
    Ok(owes_commits)
}

/// Runs the pipeline only to commit its decided transactions, and fails if one remains. After a
/// reset, it would stay prepared at its target, and keep its locks.
async fn commit_first(args: &ResetArgs, access: &PipelineAccess) -> Result<(), Failure> {
    let id = &args.pipeline;
    let errors = settle(access, &args.config.config, &args.engine, id).await?;
    let facts = read_history(&access.config, id).await?;
    let Some(owed) = Owed::of(&facts, &Times::default())?.transactions.pop() else {
        return Ok(());
    };
    let message = format!(
        "pipeline {id} cannot be reset, because sink {} has not yet committed a transaction of a \
         completed checkpoint{errors}. Try again when its target responds. If the target no \
         longer has the transaction, run `weir resolve {id} {} --as committed` first",
        owed.sink, owed.label
    );
    Err(not_possible(message))
}
