//! Cases from `begin` to `precommit`: the batches that a plugin must accept, and the record counts
//! that it reports.

use std::sync::Arc;

use bytes::Bytes;
use weir_protocol::Lane;
use weir_records::{Batch, Format, Framing, Role};

use super::replaying::committed;
use crate::answer::{CaseExit, Checked, ErrorClass};
use crate::subject::TestInstance;
use crate::trial::{PreparedTransaction, RECORDS, Trial};

/// A pipeline name of the maximum length. Its labels have 64 characters, which is the limit.
pub(crate) const LONGEST_NAME: &str =
    "a-pipeline-whose-name-is-as-long-as-the-name-of-a-pipeline-is-o";
/// The number of batches in the case with many small batches.
const SMALL_BATCHES: u32 = 200;
/// The number of epochs in the case that writes each epoch before the previous one is committed.
const EPOCHS: usize = 5;

pub(super) async fn an_epoch_of_several_batches_is_prepared_with_the_right_count(
    trial: &mut Trial,
) -> Checked {
    let batches = trial.batches(4, RECORDS);
    let mut writer = trial.writer().await?;
    let claim = trial.claim()?;
    let taken = writer.write(&claim, &batches).await?;
    if taken == 0
        && let Some(reason) = trial.bench.rejection.get()
    {
        let expected = "at least one record that the target accepts; otherwise the suite tests \
                        nothing, so change `input` or `types`";
        return Err(CaseExit::found(
            "the records of an epoch",
            expected,
            format!("all are rejected: {reason}"),
        ));
    }
    let ready = writer.prepared(&claim, taken).await?;
    writer.end().await?;
    trial.commit_in_new_committer(&[ready]).await
}

pub(super) async fn an_epoch_of_one_record_is_prepared_and_committed(trial: &mut Trial) -> Checked {
    let batches = trial.batches(1, 1);
    committed(trial, Lane(0), &batches).await
}

pub(super) async fn many_small_batches_make_one_epoch(trial: &mut Trial) -> Checked {
    let batches = trial.batches(SMALL_BATCHES, 1);
    committed(trial, Lane(0), &batches).await
}

pub(super) async fn the_largest_batch_that_the_profile_allows_is_taken(
    trial: &mut Trial,
) -> Checked {
    let capacity = trial.bench.capacity;
    let batches = trial.batches(2, capacity.records);
    committed(trial, Lane(0), &batches).await
}

pub(super) async fn records_with_and_without_line_feeds_are_taken(trial: &mut Trial) -> Checked {
    if trial.bench.samples.input.format == Format::Opaque {
        return CaseExit::not_applicable("opaque records are never separated by line feeds");
    }
    let batches = [
        trial.batch(RECORDS, Framing::LineFeed),
        trial.batch(RECORDS, Framing::Bare),
    ];
    committed(trial, Lane(0), &batches).await
}

pub(super) async fn empty_and_null_values_are_taken_or_rejected(trial: &mut Trial) -> Checked {
    let batch = with_empty_and_null(trial)?;
    if trial.bench.capacity.records < batch.count {
        let why = format!(
            "the profile allows fewer than {} records in a batch",
            batch.count
        );
        trial.bench.skip("empty and null values", &why);
        return CaseExit::not_applicable(why);
    }
    let mut writer = trial.writer().await?;
    let claim = trial.claim()?;
    writer.write(&claim, &[]).await?;
    let reply = writer.invoke(&claim, &batch).await;
    let taken = reply.answer.as_ref().map_or(0, |rejected| {
        u64::from(batch.count).saturating_sub(rejected.len() as u64)
    });
    let expected = "success, with a rejection for each invalid record, or the error bad-data";
    let answer = reply.is(expected, |answer| {
        matches!(answer, Ok(_) | Err(ErrorClass::BadData))
    })?;
    if answer.is_err() {
        trial.note("the plugin returned bad-data for the whole transaction");
        return refused(trial, writer, &claim).await;
    }
    let ready = writer.prepared(&claim, taken).await?;
    writer.end().await?;
    trial.commit_in_new_committer(&[ready]).await
}

/// Makes a batch of four records. The last is null, and the second is empty if the format allows
/// that.
pub(super) fn with_empty_and_null(trial: &mut Trial) -> Checked<Batch> {
    let samples = trial.bench.samples.record(&trial.split("")?, 0);
    // An empty value is invalid JSON or CSV. A null value can occur in any format.
    let has_empty = matches!(
        trial.bench.samples.input.format,
        Format::Opaque | Format::Lines
    );
    let odd = if has_empty {
        Bytes::new()
    } else {
        samples.clone()
    };
    let records = [samples.clone(), odd, samples.clone(), Bytes::new()];
    let absent: Arc<[u32]> = Arc::from([3]);
    let first = trial.take_numbers(records.len() as u64);
    Ok(trial
        .bench
        .samples
        .batch_of(&trial.split("")?, first, &records, Some(absent)))
}

async fn refused(trial: &mut Trial, writer: TestInstance, claim: &weir_ledger::Claim) -> Checked {
    writer.end().await?;
    let mut committer = trial.committer().await?;
    committer
        .must_abort(
            claim,
            "the transaction was rejected, and belongs to no completed checkpoint",
        )
        .await?;
    committer.end().await
}

pub(super) async fn two_lanes_write_at_the_same_time(trial: &mut Trial) -> Checked {
    let mut writers = [
        trial.open(Role::Writer, Lane(0)).await?,
        trial.open(Role::Writer, Lane(1)).await?,
    ];
    let claims = trial.claims_of_all_lanes()?;
    let mut taken = [0_u64; 2];
    for (writer, claim) in writers.iter_mut().zip(&claims) {
        writer
            .begin(claim)
            .await
            .ok("success, also while another lane has a transaction open")?;
    }
    for _ in 0..3 {
        for ((writer, claim), taken) in writers.iter_mut().zip(&claims).zip(&mut taken) {
            let framing = trial.bench.samples.framing();
            let batch = trial.batch(RECORDS, framing);
            *taken += writer.take(claim, &batch).await?;
        }
    }
    let mut prepared = Vec::new();
    for ((writer, claim), taken) in writers.iter_mut().zip(&claims).zip(taken) {
        prepared.push(writer.prepared(claim, taken).await?);
    }
    for writer in writers {
        writer.end().await?;
    }
    trial.commit_in_new_committer(&prepared).await
}

pub(super) async fn an_epoch_is_written_while_the_one_before_waits_for_its_commit(
    trial: &mut Trial,
) -> Checked {
    let mut writer = trial.writer().await?;
    let mut committer = trial.committer().await?;
    let mut before: Option<PreparedTransaction> = None;
    for _ in 0..EPOCHS {
        let next = trial.prepare(&mut writer).await?;
        if let Some(ready) = before.replace(next) {
            trial.commit(&mut committer, &ready).await?;
        }
    }
    writer.end().await?;
    committer.end().await?;
    trial.commit_in_new_committer(before.as_slice()).await
}

pub(super) async fn a_label_of_64_characters_is_taken(trial: &mut Trial) -> Checked {
    trial.rename(LONGEST_NAME)?;
    let mut writer = trial.writer().await?;
    let ready = trial.prepare(&mut writer).await?;
    let unused = trial.prepare(&mut writer).await?;
    writer.end().await?;
    let mut committer = trial.committer().await?;
    trial.commit(&mut committer, &ready).await?;
    committer
        .must_abort(
            &unused.claim,
            "it is prepared, and belongs to no completed checkpoint",
        )
        .await?;
    committer.end().await
}
