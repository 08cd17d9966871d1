//! Cases about the optional features of contract 0.3: gaps in record numbers, bounds on a
//! transaction, repairs, and the joint commit.

use weir_protocol::Lane;
use weir_records::{Batch, Bounds, Guarantee, Role};

use super::replaying::committed;
use crate::answer::{CaseExit, Checked, is_success};
use crate::subject::TestInstance;
use crate::trial::{BATCHES, PreparedTransaction, RECORDS, Trial, bug};

/// The largest transaction that the suite writes.
const LARGEST: Bounds = Bounds {
    records: Some(200_000),
    bytes: Some(64 << 20),
};

pub(super) async fn records_behind_gaps_keep_their_numbers(trial: &mut Trial) -> Checked {
    if !trial.bench.profile.gaps {
        return CaseExit::not_applicable("the profile does not ask for gaps");
    }
    let whole = trial.batch(RECORDS, trial.bench.samples.framing());
    // The last gap does not fit into 32 bits.
    let gaps = [(1, 2), (3, 10), (4, 1 << 40)]
        .into_iter()
        .filter(|(index, _)| *index < whole.count)
        .collect();
    let batch = Batch {
        gaps: Some(gaps),
        ..whole
    };
    committed(trial, Lane(0), std::slice::from_ref(&batch)).await?;
    trial.shows_exactly("after a batch with gaps").await?;
    if trial.guarantee() != Guarantee::Idempotent {
        return Ok(());
    }
    let runs: Vec<Batch> = batch.cut_at_gaps().flatten().collect();
    committed(trial, Lane(0), &runs).await?;
    trial
        .shows_exactly("after its records were sent again in batches without gaps")
        .await
}

pub(super) async fn a_repair_takes_the_same_records(trial: &mut Trial) -> Checked {
    let batches = trial.batches(BATCHES, RECORDS);
    let mut writer = trial.writer().await?;
    let lost = trial.claim()?;
    let taken = writer.write(&lost, &batches).await?;
    writer.prepared(&lost, taken).await?;
    let mut committer = trial.committer().await?;
    committer
        .abort_with_retries(&lost)
        .await?
        .in_time()
        .map(drop)?;
    writer.announce_repairs();
    let claim = trial.claim()?;
    let again = writer.write(&claim, &batches).await?;
    if again < taken {
        return Err(CaseExit::found(
            "the number of records that the plugin accepts when a lost transaction is written \
             again",
            format!("{taken}, as the first time"),
            again.to_string(),
        ));
    }
    trial
        .commit(&mut committer, &writer.prepared(&claim, again).await?)
        .await?;
    writer.end().await?;
    committer.end().await
}

pub(super) async fn the_largest_transaction_that_the_profile_allows_is_committed(
    trial: &mut Trial,
) -> Checked {
    let bounds = trial.bench.profile.bounds;
    if bounds.is_unbounded() {
        return CaseExit::not_applicable("the profile does not limit the size of a transaction");
    }
    let batches = trial.batches_beyond(bounds.and(LARGEST));
    let size = batches
        .iter()
        .map(Batch::size)
        .fold(Default::default(), |sum, size| sum + size);
    if bounds.allow(size) {
        trial.bench.skip(
            "a transaction of the maximum size",
            format!(
                "that would take too long, so the suite wrote {} records",
                size.records
            ),
        );
    }
    committed(trial, Lane(0), &batches).await
}

pub(super) async fn a_joint_commit_gives_each_transaction_its_own_verdict(
    trial: &mut Trial,
) -> Checked {
    trial.needs_transactions()?;
    let all = prepared_epoch(trial).await?;
    let mut committer = trial.committer().await?;
    let [lost, kept] = &all;
    committer
        .must_abort(&lost.claim, "it belongs to no completed checkpoint")
        .await?;
    let alone = committer.commit_with_retries(lost).await?.ok("a verdict")?;
    let expected = "the verdict of a single commit for the first, which was aborted, and a \
                    success for the second";
    let reply = committer.commit_all(&all).await?;
    reply.must(expected, |answer| match answer.as_deref() {
        Ok([first, second]) => *first == alone && is_success(*second),
        _ => false,
    })?;
    trial.mark_committed(kept);
    committer.end().await
}

pub(super) async fn a_joint_commit_may_be_repeated_with_any_subset_and_after_single_commits(
    trial: &mut Trial,
) -> Checked {
    let mut all = prepared_epoch(trial).await?;
    let mut committer = trial.committer().await?;
    jointly(trial, &mut committer, &all).await?;
    committer.end().await?;
    let mut committer = trial.committer().await?;
    all.reverse();
    jointly(trial, &mut committer, &all).await?;
    for ready in &all {
        jointly(trial, &mut committer, std::slice::from_ref(ready)).await?;
        trial.commit(&mut committer, ready).await?;
    }
    let [first, second] = prepared_epoch(trial).await?;
    trial.commit(&mut committer, &first).await?;
    jointly(trial, &mut committer, &[first, second]).await?;
    committer.end().await
}

async fn jointly(
    trial: &mut Trial,
    committer: &mut TestInstance,
    all: &[PreparedTransaction],
) -> Checked {
    let reply = committer.commit_all(all).await?;
    reply.must("committed or already-committed for each", |answer| {
        answer
            .as_ref()
            .is_ok_and(|verdicts| verdicts.iter().copied().all(is_success))
    })?;
    for ready in all {
        trial.mark_committed(ready);
    }
    trial.shows_exactly("after a joint commit").await
}

/// Prepares one epoch, with a transaction in each of the two lanes. Skips the case if the sink has
/// no joint commit.
async fn prepared_epoch(trial: &mut Trial) -> Checked<[PreparedTransaction; 2]> {
    if !trial.bench.profile.joint_commit {
        return CaseExit::not_applicable("the profile offers no joint commit");
    }
    let mut all = Vec::new();
    for claim in trial.claims_of_all_lanes()? {
        let mut writer = trial.open(Role::Writer, claim.transaction().lane).await?;
        let batches = trial.batches(BATCHES, RECORDS);
        all.push(writer.prepare(&claim, &batches).await?);
        writer.end().await?;
    }
    all.try_into()
        .map_err(|_| bug("an epoch without two lanes"))
}
