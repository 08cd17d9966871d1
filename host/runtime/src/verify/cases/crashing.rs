//! Instances die between calls and during them. Other instances must settle their transactions from
//! the label and handle alone, and then continue.

use std::time::Duration;

use crate::verify::answer::Checked;
use crate::verify::trial::{CutOff, RECORDS, Trial};
use weir_ledger::Claim;

/// Delays before a call is cut off. The exact values do not matter, only their variety.
const MOMENTS: [Duration; 6] = [
    Duration::ZERO,
    Duration::from_micros(300),
    Duration::from_millis(1),
    Duration::from_millis(4),
    Duration::from_millis(15),
    Duration::from_millis(40),
];
/// Batches of an epoch that is broken off.
const BATCHES: usize = 3;

pub(super) async fn an_instance_that_dies_before_the_decision_leaves_nothing_that_an_abort_does_not_take_away(
    trial: &mut Trial,
) -> Checked {
    trial.needs_transactions()?;
    let mut left = vec![after_open(trial).await?];
    for invokes in 0..=BATCHES {
        left.push(after_invokes(trial, invokes).await?);
    }
    let mut writer = trial.writer().await?;
    let ready = trial.prepare(&mut writer).await?;
    writer.end().await?;
    left.push(ready.claim);
    sweep(trial, &left).await
}

/// The writer dies right after `open`. Its successor must assume that the label was used.
async fn after_open(trial: &mut Trial) -> Checked<Claim> {
    trial.writer().await?.end().await?;
    trial.claim()
}

/// The writer dies after `begin` and `invokes` calls of `invoke`.
async fn after_invokes(trial: &mut Trial, invokes: usize) -> Checked<Claim> {
    let mut writer = trial.writer().await?;
    let claim = trial.claim()?;
    let batches = trial.batches(u32::try_from(invokes).unwrap_or(1), RECORDS);
    writer.write(&claim, &batches).await?;
    writer.end().await?;
    Ok(claim)
}

/// Aborts the transactions, and again once no late request can arrive, as a host does. Then new
/// instances write an epoch.
async fn sweep(trial: &mut Trial, left: &[Claim]) -> Checked {
    let mut committer = trial.committer().await?;
    for claim in left {
        trial.abort(&mut committer, claim, "its writer died, and no decision names it").await?;
    }
    trial.wait_for_requests().await;
    for claim in left {
        trial.abort(&mut committer, claim, "it was aborted before, and its writer is long gone").await?;
    }
    committer.end().await?;
    trial.shows_exactly("after the transactions of dead writers were aborted").await?;
    trial.prepare_and_commit_in_new_instances().await
}

pub(super) async fn a_call_that_is_cut_off_before_the_decision_leaves_nothing_either(trial: &mut Trial) -> Checked {
    trial.needs_transactions()?;
    let mut left = Vec::new();
    for moment in MOMENTS {
        let writer = trial.writer().await?;
        let claim = trial.claim()?;
        writer.cut_off(moment, CutOff::Begin(&claim)).await?;
        left.push(claim);

        let mut writer = trial.writer().await?;
        let claim = trial.claim()?;
        let batches = trial.batches(2, RECORDS);
        writer.write(&claim, batches.get(..1).unwrap_or_default()).await?;
        match batches.last() {
            Some(batch) => writer.cut_off(moment, CutOff::Invoke(&claim, batch)).await?,
            None => writer.end().await?,
        }
        left.push(claim);

        let mut writer = trial.writer().await?;
        let claim = trial.claim()?;
        let batches = trial.batches(2, RECORDS);
        writer.write(&claim, &batches).await?;
        writer.cut_off(moment, CutOff::Precommit(&claim)).await?;
        left.push(claim);

        let mut writer = trial.writer().await?;
        let ready = trial.prepare(&mut writer).await?;
        writer.end().await?;
        trial.committer().await?.cut_off(moment, CutOff::Abort(&ready.claim)).await?;
        left.push(ready.claim);
    }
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
    for ready in &mut prepared {
        let mut committer = trial.committer().await?;
        trial.commit(&mut committer, ready).await?;
        committer.end().await?;
    }
    trial.prepare_and_commit_in_new_instances().await
}

pub(super) async fn a_commit_whose_answer_was_lost_is_settled_by_another_instance(trial: &mut Trial) -> Checked {
    let mut writer = trial.writer().await?;
    for moment in MOMENTS {
        let mut ready = trial.prepare(&mut writer).await?;
        trial.committer().await?.cut_off(moment, CutOff::Commit(&ready)).await?;
        let mut committer = trial.committer().await?;
        trial.commit(&mut committer, &mut ready).await?;
        committer.end().await?;
        trial.shows_exactly("after a commit that was cut off and made again").await?;
    }
    writer.end().await
}
