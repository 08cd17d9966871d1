//! Cases in which instances crash between or during calls, or answers are lost. Other instances
//! must commit or abort the transactions from the label and the handle alone, and then continue.

use weir_ledger::Claim;

use crate::answer::Checked;
use crate::interrupt::{FaultScenario, Interrupter};
use crate::points::FaultKind;
use crate::trial::{self, RECORDS, Trial};

/// The number of records in each batch of a large transaction. Together, the batches exceed the
/// usual size of one request or file.
const LARGE_RECORDS: u32 = 4_000;
/// The largest number of batches that a writer takes before it crashes.
const BATCHES: usize = 3;

pub(super) async fn an_instance_that_dies_before_the_decision_leaves_nothing_that_an_abort_does_not_take_away(
    trial: &mut Trial,
) -> Checked {
    trial.needs_transactions()?;
    let mut left = vec![after_open(trial).await?];
    for invokes in 0..=BATCHES {
        left.push(after_invokes(trial, invokes).await?);
    }
    left.push(trial.prepare_in_new_writer(RECORDS).await?.claim);
    sweep(trial, &left).await
}

/// Ends a writer right after `open`, and returns a transaction that it might have begun.
async fn after_open(trial: &mut Trial) -> Checked<Claim> {
    trial.writer().await?.end().await?;
    trial.claim()
}

/// Ends a writer after `begin` and `invokes` calls of `invoke`, and returns its transaction.
async fn after_invokes(trial: &mut Trial, invokes: usize) -> Checked<Claim> {
    let mut writer = trial.writer().await?;
    let claim = trial.claim()?;
    let batches = trial.batches(u32::try_from(invokes).unwrap_or(1), RECORDS);
    writer.write(&claim, &batches).await?;
    writer.end().await?;
    Ok(claim)
}

/// Aborts the transactions in `left` as a host does: at once, and again when no late request can
/// arrive. Then checks the target, and that new instances can commit an epoch.
pub(crate) async fn sweep(trial: &mut Trial, left: &[Claim]) -> Checked {
    let mut committer = trial.committer().await?;
    for claim in left {
        committer
            .must_abort(
                claim,
                "its writer died, and it belongs to no completed checkpoint",
            )
            .await?;
    }
    trial.wait_for_requests().await;
    for claim in left {
        committer
            .must_abort(claim, "it was aborted before, and its writer is long gone")
            .await?;
    }
    committer.end().await?;
    trial
        .shows_exactly("after the transactions of dead writers were aborted")
        .await?;
    trial.prepare_and_commit_in_new_instances().await
}

pub(super) async fn a_call_that_is_cut_off_before_the_decision_leaves_nothing_either(
    trial: &mut Trial,
) -> Checked {
    before_the_decision(trial, FaultKind::Crash).await
}

pub(super) async fn a_dropped_answer_before_the_decision_loses_and_doubles_nothing(
    trial: &mut Trial,
) -> Checked {
    before_the_decision(trial, FaultKind::DroppedAnswer).await
}

async fn before_the_decision(trial: &mut Trial, fault_kind: FaultKind) -> Checked {
    trial.needs_transactions()?;
    let scenarios = [FaultScenario::Writing, FaultScenario::Abort];
    let left = Interrupter::run(trial, fault_kind, &scenarios).await?;
    sweep(trial, &left).await
}

pub(super) async fn a_prepared_transaction_outlives_every_instance(trial: &mut Trial) -> Checked {
    let mut writer = trial.writer().await?;
    let mut prepared = Vec::new();
    for _ in 0..2 {
        prepared.push(trial.prepare(&mut writer).await?);
    }
    writer.end().await?;
    // A committer dies before its first call.
    trial.committer().await?.end().await?;
    trial.wait_for_requests().await;
    for ready in prepared {
        trial.commit_in_new_committer(&[ready]).await?;
    }
    trial.prepare_and_commit_in_new_instances().await
}

pub(super) async fn a_commit_whose_answer_was_lost_is_settled_by_another_instance(
    trial: &mut Trial,
) -> Checked {
    let large = trial
        .affordable_records(trial::BATCHES)
        .await?
        .min(LARGE_RECORDS);
    let mut interrupter = Interrupter::new(trial, FaultKind::Crash).await?;
    let writes = interrupter.at_each_point(FaultScenario::Commit).await?;
    // A large transaction shows new points only if the commit writes in chunks. A commit that
    // writes nothing has none, and one that writes once per record has already shown them.
    if (1..trial::BATCHES * RECORDS).contains(&writes) {
        interrupter
            .at_new_points(FaultScenario::LargeCommit(large), writes)
            .await?;
    }
    interrupter.end().await.map(drop)
}

pub(super) async fn a_commit_whose_answer_was_dropped_succeeds_when_it_is_retried(
    trial: &mut Trial,
) -> Checked {
    Interrupter::run(trial, FaultKind::DroppedAnswer, &[FaultScenario::Commit])
        .await
        .map(drop)
}

pub(super) async fn an_abort_after_an_interrupted_commit_is_a_conflict_or_leaves_nothing(
    trial: &mut Trial,
) -> Checked {
    trial.needs_transactions()?;
    trial.needs_inspection()?;
    Interrupter::run(trial, FaultKind::Crash, &[FaultScenario::WithdrawnCommit])
        .await
        .map(drop)
}
