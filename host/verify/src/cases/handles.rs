//! Cases that commit with a wrong handle: a damaged one, a random one, or that of another
//! transaction.

use weir_protocol::{MAX_HANDLE_BYTES, Verdict};

use crate::answer::{CaseExit, Checked, ErrorClass};
use crate::trial::{PreparedTransaction, RECORDS, Trial, random};

/// The length of the handle that consists of random bytes.
const RANDOM_BYTES: usize = 48;

pub(super) async fn a_handle_that_is_not_the_transactions_own_commits_nothing(
    trial: &mut Trial,
) -> Checked {
    let mut writer = trial.writer().await?;
    let own = trial.prepare(&mut writer).await?;
    trial.discard(&own.claim).await?;
    if own.handle.is_empty() {
        return CaseExit::not_applicable(
            "the plugin's own handles are empty, so it uses only the label",
        );
    }
    let random: [u8; RANDOM_BYTES] = random()?;
    for number in 0..garbage(&own.handle, &random).len() {
        let ready = trial.prepare(&mut writer).await?;
        if let Some((what, handle)) = garbage(&ready.handle, &random).into_iter().nth(number) {
            commits_nothing(trial, ready, what, &handle).await?;
        }
    }
    writer.end().await
}

/// Invalid handles to try in place of a transaction's `own` handle, each with a description.
fn garbage(own: &[u8], random: &[u8]) -> [(&'static str, Vec<u8>); 5] {
    [
        ("an empty handle", Vec::new()),
        (
            "the first half of its handle",
            own.get(..own.len() / 2).unwrap_or_default().to_vec(),
        ),
        ("random bytes for a handle", random.to_vec()),
        ("64 KiB of zeros for a handle", vec![0; MAX_HANDLE_BYTES]),
        (
            "64 KiB of digits for a handle",
            vec![b'7'; MAX_HANDLE_BYTES],
        ),
    ]
}

pub(super) async fn the_handle_of_another_transaction_commits_nothing(
    trial: &mut Trial,
) -> Checked {
    let mut writer = trial.writer().await?;
    // Use different sizes, so that the contents of one handle are wrong for the other transaction.
    let batches = trial.batches(1, RECORDS);
    let other = trial.prepare_these(&mut writer, &batches).await?;
    let batches = trial.batches(4, RECORDS);
    let ready = trial.prepare_these(&mut writer, &batches).await?;
    if other.handle == ready.handle {
        trial.discard(&other.claim).await?;
        trial.discard(&ready.claim).await?;
        return CaseExit::not_applicable(
            "the plugin's handles are all the same, so it uses only the label",
        );
    }
    commits_nothing(
        trial,
        ready,
        "the handle of another transaction",
        &other.handle,
    )
    .await?;
    writer.end().await?;
    trial.commit_in_new_committer(&[other]).await
}

/// A commit with a wrong handle must fail and have no effect. The right handle must still commit
/// afterwards, unless the verdict was lost.
async fn commits_nothing(
    trial: &mut Trial,
    ready: PreparedTransaction,
    what: &str,
    handle: &[u8],
) -> Checked {
    let mut committer = trial.committer().await?;
    let mut reply = committer.commit(&ready.claim, handle).await?;
    reply.called = format!("{}, with {what}", reply.called);
    let expected =
        "an error of the contract, lost or unknown: the handle does not belong to this transaction";
    let answer = reply.is(expected, |answer| match answer {
        Ok(verdict) => matches!(verdict, Verdict::Lost | Verdict::Unknown),
        Err(kind) => *kind != ErrorClass::Ended,
    })?;
    trial
        .shows_exactly(&format!("after a commit with {what}"))
        .await?;
    if matches!(answer, Ok(Verdict::Lost)) {
        let reply = committer.commit_with_retries(&ready).await?;
        reply.must("lost: that is final", |answer| *answer == Ok(Verdict::Lost))?;
        trial.discard(&ready.claim).await?;
    } else {
        trial.commit(&mut committer, &ready).await?;
    }
    committer.end().await
}
