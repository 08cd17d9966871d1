//! `weir rewind PIPELINE --to EPOCH` makes a pipeline re-read from an older epoch. `offsets` handles
//! the flags that name a time or Kafka offsets instead.

pub(super) mod offsets;

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use serde_json::json;
use weir_config::{Draft, LedgerConfig};
use weir_ledger::Ledger;
use weir_pipeline::lease::Lease;
use weir_pipeline::rewind::{RewindError, set_back};
use weir_pipeline::schema_history::SchemaHistory;
use weir_pipeline::stop::Stop;
use weir_protocol::decide::{CannotRewind, Rewind, rewind, rewindable};
use weir_protocol::{Decision, Epoch, PipelineFacts, PipelineId};
use weir_service::state_store::StateStores;
use weir_service::units::grouped;

use super::Failure;
use super::access::{PipelineAccess, with_pipeline};
use super::args::RewindArgs;
use super::confirm::confirm;
use super::ledger::{read_history, stopped};
use super::output::Output;
use crate::error::{Exit, code};

pub(super) async fn set_pipeline_back(args: RewindArgs, output: Output) -> Result<Exit, Failure> {
    let draft = args.config.draft()?;
    let config = draft.clone().ledger()?;
    with_known_pipeline(&config, &args.pipeline, async |access| match args.to {
        Some(to) => to_epoch(&args, Epoch(to), draft, access, output).await,
        None => offsets::rewind(&args, access, output).await,
    })
    .await?;
    Ok(Exit::Done)
}

/// Checks that the rewind is possible, asks for confirmation, and writes it to the ledger.
async fn to_epoch(
    args: &RewindArgs,
    to: Epoch,
    draft: Draft,
    access: &PipelineAccess,
    output: Output,
) -> Result<(), Failure> {
    let id = &args.pipeline;
    let done = reposition(access, id, async |ledger, lease, facts| {
        let planned = rewind(&facts, to).map_err(|why| cannot(&facts, &why))?;
        require_state(draft, &facts, to).await?;
        refuse_old_rows(args, ledger, &planned.decision).await?;
        confirm(&consequences(&facts, to, &planned), args.yes)?;
        set_back(ledger, lease, &facts, to)
            .await
            .map_err(|why| not_done(&facts, why))
    })
    .await?;
    let epoch = done.decision.epoch;
    output.result(
        &json!({
            "pipeline": id,
            "epoch": epoch,
            "rewound_to": to,
            "doubled": done.doubled,
            "counted": done.counted,
        }),
        &format!(
            "{id}: rewound to epoch {to}, which the ledger records as epoch {epoch}; the pipeline \
             continues there {}",
            access.next_start(id)
        ),
    );
    Ok(())
}

/// Fails if a rewind could undo the resync or the fix of a copy, unless the user accepts that.
async fn refuse_old_rows(
    args: &RewindArgs,
    ledger: &Arc<dyn Ledger>,
    rewind: &Decision,
) -> Result<(), Failure> {
    let id = &args.pipeline;
    let history = SchemaHistory::load(&**ledger, id).await?;
    if args.accept_old_rows || history.repairs_undone_by(rewind).is_empty() {
        return Ok(());
    }
    Err(not_possible(format!(
        "pipeline {id} cannot be rewound that far: a resync or a fix has corrected a copy since then, \
         and the older events would bring back rows that the source no longer has. To correct the \
         copy, run `weir compare {id} --fix`. To rewind anyway, add `--accept-old-rows`"
    )))
}

/// Like [`with_pipeline`], but first fails if the ledger does not know the pipeline.
pub(super) async fn with_known_pipeline<T>(
    config: &LedgerConfig,
    id: &PipelineId,
    work: impl AsyncFnOnce(&PipelineAccess) -> Result<T, Failure>,
) -> Result<T, Failure> {
    read_history(config, id).await?;
    with_pipeline(config, id, work).await
}

/// Runs the `work` of a command that moves a pipeline's positions: `weir rewind`, `weir reset` or
/// `weir resync`. It gets the pipeline's history, which the lease keeps unchanged even during a
/// prompt. Fails if the pipeline has moved to Flink.
pub(super) async fn reposition<T>(
    access: &PipelineAccess,
    id: &PipelineId,
    work: impl AsyncFnOnce(&Arc<dyn Ledger>, &Lease, PipelineFacts) -> Result<T, Failure>,
) -> Result<T, Failure> {
    access
        .with_lease(async |ledger, lease| {
            let facts = read_history(&access.config, id).await?;
            if facts.manifest.past.moved {
                return Err(stopped(Stop::moved(id)));
            }
            work(ledger, lease, facts).await
        })
        .await
}

pub(super) fn not_done(facts: &PipelineFacts, why: RewindError) -> Failure {
    match why {
        RewindError::Cannot(why) => cannot(facts, &why),
        RewindError::Stop(stop) => stopped(stop),
    }
}

/// Fails if a state file of epoch `to` is missing or incomplete, so that its open windows cannot be
/// restored. Weir keeps state files for fewer epochs than it keeps decisions.
async fn require_state(draft: Draft, facts: &PipelineFacts, to: Epoch) -> Result<(), Failure> {
    let files = |epoch: Epoch| {
        let decision = facts
            .decisions
            .iter()
            .find(|decision| decision.epoch == epoch);
        decision
            .and_then(|decision| decision.state.as_ref())
            .map(|state| state.files.as_slice())
            .unwrap_or_default()
    };
    if files(to).is_empty() {
        return Ok(());
    }
    let ledger = draft.clone().ledger()?;
    let store = StateStores::default().open(
        &draft.state_location(&facts.pipeline, &ledger)?,
        facts.ledger,
        &facts.pipeline,
    );
    let refuse = |problem: String| {
        not_possible(format!(
            "pipeline {} cannot be rewound: {problem}",
            facts.pipeline
        ))
    };
    let unreadable =
        |error: io::Error| refuse(format!("cannot read {}: {error}", store.describe()));
    let listed = store.list().await.map_err(unreadable)?;
    for file in files(to) {
        let is_there = |found: Vec<u8>| found.len() as u64 == file.bytes;
        if !listed.contains(&file.name)
            || !store
                .read(&file.name)
                .await
                .map_err(unreadable)?
                .is_some_and(is_there)
        {
            let is_possible = |epoch: &Epoch| {
                files(*epoch)
                    .iter()
                    .all(|other| other != file && listed.contains(&other.name))
            };
            return Err(refuse(format!(
                "the state of epoch {to} needs the file {} in {}, which is gone or incomplete; \
                 the possible epochs are {}",
                file.name,
                store.describe(),
                ranges(&rewindable(facts).into_iter().filter(is_possible).collect())
            )));
        }
    }
    Ok(())
}

/// The text of the confirmation prompt.
fn consequences(facts: &PipelineFacts, to: Epoch, planned: &Rewind) -> String {
    let mut text = format!(
        "Pipeline {} goes back from epoch {} to epoch {to}. Weir re-reads all later records and \
         writes them a second time, in a new epoch:",
        facts.pipeline, facts.head.epoch
    );
    let at_most = if planned.counted { "" } else { "about " };
    for (sink, records) in &planned.doubled {
        text += &format!(
            "\n  - sink {sink} will write {at_most}{} records a second time",
            grouped(*records)
        );
    }
    if planned.doubled.is_empty() {
        text += "\n  - the checkpoints that the ledger keeps after that epoch have no records";
    }
    if !planned.counted {
        text += "\n  The exact number is unknown, because the ledger no longer keeps some of the \
                 later checkpoints, or one of them was a rewind.";
    }
    text + "\nTo avoid duplicates, delete these records from the targets first. A rewind cannot be \
            undone."
}

fn cannot(facts: &PipelineFacts, why: &CannotRewind) -> Failure {
    let help = match why {
        CannotRewind::Unconfirmed(labels) => {
            let labels: Vec<String> = labels
                .iter()
                .map(|label| format!("\n  - {label}"))
                .collect();
            format!(
                "; run `weir pause {}`, which waits for those commits, and try again. To start \
                 over, run `weir reset`:{}",
                facts.pipeline,
                labels.concat()
            )
        }
        CannotRewind::NotKept { .. } if facts.manifest.source == "kafka" => format!(
            "; the possible epochs are {}. To go further back, use `--to-time`",
            ranges(&rewindable(facts))
        ),
        CannotRewind::NotKept { .. } | CannotRewind::Newest(_) | CannotRewind::HasWindow => {
            format!("; the possible epochs are {}", ranges(&rewindable(facts)))
        }
        CannotRewind::Protocol(_) => String::new(),
    };
    not_possible(format!(
        "pipeline {} cannot be rewound: {why}{help}",
        facts.pipeline
    ))
}

pub(super) fn not_possible(message: String) -> Failure {
    Failure::not_possible(code::REWIND_NOT_POSSIBLE, message)
}

/// Formats a set of epochs as ranges, such as `0, 7 to 12`.
fn ranges(epochs: &BTreeSet<Epoch>) -> String {
    let mut runs: Vec<(u64, u64)> = Vec::new();
    for epoch in epochs {
        match runs.last_mut() {
            Some((_, last)) if *last + 1 == epoch.0 => *last = epoch.0,
            _ => runs.push((epoch.0, epoch.0)),
        }
    }
    let text = |(first, last): &(u64, u64)| {
        if first == last {
            first.to_string()
        } else {
            format!("{first} to {last}")
        }
    };
    runs.iter().map(text).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn epochs_in_a_row_are_a_range() {
        let epochs = |numbers: &[u64]| ranges(&numbers.iter().copied().map(Epoch).collect());
        assert_eq!(epochs(&[0]), "0");
        assert_eq!(epochs(&[0, 7, 8, 9, 12]), "0, 7 to 9, 12");
    }
}
