//! Cases about the answers of `commit` and `abort`, when any instance calls them, repeatedly and in
//! any order.

use std::sync::Arc;

use tokio::sync::Barrier;
use weir_protocol::Verdict;

use crate::answer::{CaseExit, Checked, PluginReply, SuiteError, is_committed};
use crate::subject::TestInstance;
use crate::trial::{BATCHES, PreparedTransaction, RECORDS, Trial, is_conflict};

/// How often two instances race each other in a case. It takes several rounds to hit an occasional
/// race condition.
pub(super) const RACES: usize = 8;

pub(super) async fn a_prepared_transaction_is_invisible_until_its_commit(
    trial: &mut Trial,
) -> Checked {
    trial.needs_transactions()?;
    if !trial.counts() {
        trial.note(
            "the suite did not inspect the target; add `read` to the configuration to compare its \
             records before and after the commit",
        );
    }
    let mut writer = trial.writer().await?;
    let ready = trial.prepare(&mut writer).await?;
    trial
        .shows_exactly("while a transaction is prepared")
        .await?;
    writer.end().await?;
    trial
        .shows_exactly("after the writer of a prepared transaction has ended")
        .await?;
    let mut committer = trial.committer().await?;
    let expected = "committed: the transaction is prepared, its checkpoint has completed, and \
                    this call makes it visible";
    trial
        .verdict(&mut committer, &ready, expected, |verdict| {
            verdict == Verdict::Committed
        })
        .await?;
    trial.shows_exactly("after a commit").await?;
    committer.end().await
}

pub(super) async fn a_commit_again_from_the_same_instance_is_already_committed(
    trial: &mut Trial,
) -> Checked {
    let (mut committer, ready) = committed(trial).await?;
    for _ in 0..2 {
        again(trial, &mut committer, &ready).await?;
    }
    committer.end().await
}

pub(super) async fn a_commit_again_from_a_fresh_instance_is_already_committed(
    trial: &mut Trial,
) -> Checked {
    let (first, ready) = committed(trial).await?;
    // The first committer stays alive, like one in another process whose answer was lost.
    for _ in 0..2 {
        let mut fresh = trial.committer().await?;
        again(trial, &mut fresh, &ready).await?;
        fresh.end().await?;
    }
    first.end().await
}

pub(super) async fn commits_from_two_instances_at_once_both_succeed(trial: &mut Trial) -> Checked {
    let mut writer = trial.writer().await?;
    let mut committers = [trial.committer().await?, trial.committer().await?];
    for _ in 0..RACES {
        let ready = trial.prepare(&mut writer).await?;
        let barrier = Arc::new(Barrier::new(committers.len()));
        let [first, second] = committers;
        let one = tokio::spawn(commit_at(barrier.clone(), first, ready.clone()));
        let other = tokio::spawn(commit_at(barrier, second, ready.clone()));
        let one = one.await.map_err(task_failed)?;
        let other = other.await.map_err(task_failed)?;
        for reply in [one.1?, other.1?] {
            let expected =
                "committed or already-committed, while another instance commits the same";
            reply.must(expected, is_committed)?;
        }
        trial.mark_committed(&ready);
        committers = [one.0, other.0];
        let [first, _] = &mut committers;
        again(trial, first, &ready).await?;
    }
    let [first, second] = committers;
    first.end().await?;
    second.end().await?;
    writer.end().await
}

async fn commit_at(
    barrier: Arc<Barrier>,
    mut committer: TestInstance,
    ready: PreparedTransaction,
) -> (TestInstance, Checked<PluginReply<Verdict>>) {
    barrier.wait().await;
    let reply = committer.commit_with_retries(&ready).await;
    (committer, reply)
}

pub(super) fn task_failed(error: tokio::task::JoinError) -> CaseExit {
    SuiteError::internal(format!("a task of the suite died: {error}")).into()
}

pub(super) async fn an_abort_of_an_unknown_label_succeeds(trial: &mut Trial) -> Checked {
    trial.needs_transactions()?;
    let claim = trial.claim()?;
    let mut committer = trial.committer().await?;
    let mut writer = trial.writer().await?;
    let what = "a label that the target does not know";
    committer.must_abort(&claim, what).await?;
    committer.must_abort(&claim, what).await?;
    writer.must_abort(&claim, what).await?;
    trial
        .prepare_and_commit(&mut writer, &mut committer)
        .await?;
    committer.end().await?;
    writer.end().await
}

pub(super) async fn an_abort_of_a_transaction_under_way_succeeds(trial: &mut Trial) -> Checked {
    trial.needs_transactions()?;
    let mut writer = trial.writer().await?;
    let mut committer = trial.committer().await?;
    // First, the writer aborts its own transaction, and continues with a new one.
    let claim = trial.claim()?;
    let batches = trial.batches(2, RECORDS);
    writer.write(&claim, &batches).await?;
    writer
        .must_abort(&claim, "it is in progress in this instance")
        .await?;
    trial
        .prepare_and_commit(&mut writer, &mut committer)
        .await?;
    // Second, another instance aborts a transaction whose writer is gone.
    let claim = trial.claim()?;
    let batches = trial.batches(2, RECORDS);
    writer.write(&claim, &batches).await?;
    writer.end().await?;
    committer
        .must_abort(&claim, "its writer died while it was in progress")
        .await?;
    trial.wait_for_requests().await;
    committer
        .must_abort(&claim, "it was aborted before")
        .await?;
    committer.end().await
}

pub(super) async fn an_abort_of_a_prepared_transaction_succeeds_and_may_be_repeated(
    trial: &mut Trial,
) -> Checked {
    trial.needs_transactions()?;
    let (mut committer, ready) = aborted(trial).await?;
    committer
        .must_abort(&ready.claim, "it was aborted before")
        .await?;
    let mut fresh = trial.committer().await?;
    fresh
        .must_abort(&ready.claim, "it was aborted before, by another instance")
        .await?;
    fresh.end().await?;
    committer.end().await
}

pub(super) async fn an_abort_of_a_committed_transaction_is_a_conflict(
    trial: &mut Trial,
) -> Checked {
    trial.needs_transactions()?;
    let (mut committer, ready) = committed(trial).await?;
    let mut fresh = trial.committer().await?;
    let mut writer = trial.writer().await?;
    for subject in [&mut committer, &mut fresh, &mut writer] {
        let reply = subject.abort_with_retries(&ready.claim).await?;
        reply.must("the error conflict: it is committed", is_conflict)?;
    }
    again(trial, &mut fresh, &ready).await?;
    committer.end().await?;
    fresh.end().await?;
    writer.end().await
}

pub(super) async fn a_commit_after_an_abort_is_lost_for_ever(trial: &mut Trial) -> Checked {
    trial.needs_transactions()?;
    let (mut committer, ready) = aborted(trial).await?;
    let first = after_abort(trial, &mut committer, &ready).await?;
    trial
        .shows_exactly("after a commit of an aborted transaction")
        .await?;
    let mut fresh = trial.committer().await?;
    for subject in [&mut committer, &mut fresh] {
        let now = after_abort(trial, subject, &ready).await?;
        if first == Verdict::Lost && now != Verdict::Lost {
            let looked_at = format!(
                "commit of {} again, after the verdict lost",
                ready.claim.transaction().label
            );
            return Err(CaseExit::found(
                looked_at,
                "lost: that is final",
                format!("{now:?}"),
            ));
        }
    }
    trial.wait_for_requests().await;
    after_abort(trial, &mut fresh, &ready).await?;
    committer.end().await?;
    fresh.end().await
}

/// Commits an aborted transaction. A host never does that, but it does commit a transaction that an
/// administrator has rolled back, and already-committed then loses its records in silence. The
/// author may accept that risk with `forgets_commits`, unless prepared transactions expire.
async fn after_abort(
    trial: &mut Trial,
    subject: &mut TestInstance,
    ready: &PreparedTransaction,
) -> Checked<Verdict> {
    let can_expire = trial.bench.profile.prepared_lifetime.is_some();
    let may_assume_commit = trial.bench.forgets_commits && !can_expire;
    let expected = if can_expire {
        "lost or unknown: it was aborted, and the profile says that prepared transactions expire"
    } else if may_assume_commit {
        "lost, unknown or already-committed: it was aborted"
    } else {
        "lost or unknown: it was aborted. Answer already-committed only if the target shows the \
         commit. If the target cannot tell, and you accept that a rollback by hand loses records, \
         add `forgets_commits: true` to the suite's config"
    };
    let allowed = |verdict: Verdict| match verdict {
        Verdict::Lost | Verdict::Unknown => true,
        Verdict::AlreadyCommitted => may_assume_commit,
        Verdict::Committed => false,
    };
    let reply = subject.commit_with_retries(ready).await?;
    let answer = reply.is(expected, |answer| answer.is_ok_and(allowed))?;
    let verdict = answer.unwrap_or(Verdict::Unknown);
    if verdict == Verdict::AlreadyCommitted {
        trial.bench.skip(
            "that the plugin notices a rollback by hand",
            "the config has `forgets_commits`; the plugin answers already-committed for such a \
             transaction, so its records would be lost without an error",
        );
    }
    Ok(verdict)
}

pub(super) async fn a_begin_of_a_label_that_is_taken_is_a_conflict(trial: &mut Trial) -> Checked {
    trial.needs_transactions()?;
    let mut writer = trial.writer().await?;
    let ready = trial.prepare(&mut writer).await?;
    taken(
        trial,
        &ready,
        "the error conflict: the label belongs to a prepared transaction",
    )
    .await?;
    // Repeat `begin` in the instance that prepared the transaction. The call may end that instance.
    let reply = writer.begin(&ready.claim).await;
    reply.must(
        "the error conflict: this instance has prepared the label",
        is_conflict,
    )?;
    writer.end().await?;
    let mut committer = trial.committer().await?;
    trial.commit(&mut committer, &ready).await?;
    taken(
        trial,
        &ready,
        "the error conflict: the label belongs to a committed transaction",
    )
    .await?;
    again(trial, &mut committer, &ready).await?;
    committer.end().await
}

/// Requires that a new writer answers `conflict` to a `begin` with this transaction's label.
async fn taken(trial: &mut Trial, ready: &PreparedTransaction, expected: &str) -> Checked {
    let mut writer = trial.writer().await?;
    writer
        .begin(&ready.claim)
        .await
        .must(expected, is_conflict)?;
    writer.end().await
}

pub(super) async fn a_label_used_again_after_its_abort_is_refused_or_harmless(
    trial: &mut Trial,
) -> Checked {
    trial.needs_transactions()?;
    let (mut committer, ready) = aborted(trial).await?;
    let verdict = after_abort(trial, &mut committer, &ready).await?;
    let mut writer = trial.writer().await?;
    // Write as many records as the aborted transaction had, so that the handles may be equal.
    let batches = trial.batches(BATCHES, RECORDS);
    let mut accepted = writer.begin(&ready.claim).await.in_time()?.is_ok();
    for batch in &batches {
        accepted = accepted && writer.invoke(&ready.claim, batch).await.in_time()?.is_ok();
    }
    accepted = accepted && writer.precommit(&ready.claim).await.in_time()?.is_ok();
    writer.end().await?;
    trial
        .shows_exactly("after an aborted label was used again")
        .await?;
    if accepted && verdict == Verdict::Lost {
        let reply = committer.commit_with_retries(&ready).await?;
        let never = |answer: &_| !is_committed(answer);
        reply.must("no success: this handle was lost, and that is final", never)?;
    }
    committer
        .must_abort(&ready.claim, "nothing of the label was committed")
        .await?;
    trial.prepare_and_commit_in_new_instances().await?;
    committer.end().await
}

/// Prepares and commits a transaction, and returns it with its committer.
async fn committed(trial: &mut Trial) -> Checked<(TestInstance, PreparedTransaction)> {
    let ready = trial.prepare_in_new_writer(RECORDS).await?;
    let mut committer = trial.committer().await?;
    trial.commit(&mut committer, &ready).await?;
    Ok((committer, ready))
}

/// Prepares and aborts a transaction, and returns it with the committer that aborted it.
async fn aborted(trial: &mut Trial) -> Checked<(TestInstance, PreparedTransaction)> {
    let ready = trial.prepare_in_new_writer(RECORDS).await?;
    let mut committer = trial.committer().await?;
    committer
        .must_abort(
            &ready.claim,
            "it is prepared, and belongs to no completed checkpoint",
        )
        .await?;
    Ok((committer, ready))
}

/// Commits a committed transaction again, and requires the verdict `already-committed`.
async fn again(
    trial: &mut Trial,
    committer: &mut TestInstance,
    ready: &PreparedTransaction,
) -> Checked {
    // A sink without transactions may write the records again under the same ids, and answer
    // `committed`.
    let writes_again = trial.needs_transactions().is_err();
    let expected = "already-committed: it is visible already, and this call changes nothing";
    let verdict = |verdict: Verdict| {
        verdict == Verdict::AlreadyCommitted || (writes_again && verdict == Verdict::Committed)
    };
    trial
        .verdict(committer, ready, expected, verdict)
        .await
        .map(drop)
}
