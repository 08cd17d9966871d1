//! Cases for idempotent sinks. A record's id is its split and its number. Records with the same id
//! must overwrite each other, and no others may.

use weir_protocol::{Lane, MAX_SPLIT_ID_BYTES, SplitId};
use weir_records::{Batch, Role};

use super::crashing::sweep;
use crate::answer::{CaseExit, Checked};
use crate::interrupt::{FaultScenario, Interrupter};
use crate::points::FaultKind;
use crate::trial::Trial;

/// The number of records in each split, chosen so that record numbers have one and two digits.
const RECORDS: u64 = 12;

pub(super) async fn a_replay_with_other_cuts_shows_each_record_once(trial: &mut Trial) -> Checked {
    trial.needs_replays()?;
    let split = trial.split("")?;
    // A host replays undecided records, and after a restore or a rewind also committed ones.
    let mut writer = trial.writer().await?;
    let batches = cut(trial, &split, 0..RECORDS / 2, 4);
    let undecided = trial.prepare_these(&mut writer, &batches).await?;
    writer.end().await?;
    trial.discard(&undecided.claim).await?;
    for (numbers, size, lane) in [
        (0..RECORDS, 5, 0),
        (0..RECORDS, 5, 0),
        (3..RECORDS + 3, 7, 1),
        (1..4, 1, 0),
    ] {
        let what = format!(
            "after records {} to {} were sent again in batches of {size}",
            numbers.start,
            numbers.end - 1
        );
        let batches = cut(trial, &split, numbers, size);
        committed(trial, Lane(lane), &batches).await?;
        trial.shows_exactly(&what).await?;
    }
    Ok(())
}

pub(super) async fn records_of_two_splits_with_the_same_numbers_are_kept_apart(
    trial: &mut Trial,
) -> Checked {
    trial.needs_replays()?;
    // If a sink joins split and number without a separator, record 10 of the first split gets the
    // same id as record 0 of the second.
    let short = [trial.split("-1")?, trial.split("-11")?];
    let filler = "x".repeat(MAX_SPLIT_ID_BYTES - trial.split("a")?.as_str().len());
    let long = [
        trial.split(&format!("{filler}a"))?,
        trial.split(&format!("{filler}b"))?,
    ];
    for (splits, what) in [
        (short, "two splits"),
        (long, "two splits whose long names differ only at their end"),
    ] {
        let batches: Vec<Batch> = splits
            .iter()
            .flat_map(|split| cut(trial, split, 0..RECORDS, 6))
            .collect();
        committed(trial, Lane(0), &batches).await?;
        trial
            .shows_exactly(&format!("after a commit of the same numbers in {what}"))
            .await?;
    }
    Ok(())
}

pub(super) async fn equal_records_with_other_numbers_are_kept_apart(trial: &mut Trial) -> Checked {
    trial.needs_replays()?;
    if trial.bench.samples.copy().is_some() {
        return CaseExit::not_applicable(
            "a table with a primary key stores equal records as one row",
        );
    }
    let split = trial.split("")?;
    let value = [trial.bench.samples.record(&split, 0)];
    // The last number equals the first if a sink truncates it to 32 bits.
    let batches =
        [0, 1, 1 << 32].map(|number| trial.bench.samples.batch_of(&split, number, &value, None));
    committed(trial, Lane(0), &batches).await
}

pub(super) async fn a_replay_after_an_interrupted_write_shows_each_record_once(
    trial: &mut Trial,
) -> Checked {
    trial.needs_replays()?;
    let mut left = Vec::new();
    for fault_kind in [FaultKind::Crash, FaultKind::DroppedAnswer] {
        left.extend(Interrupter::run(trial, fault_kind, &[FaultScenario::Writing]).await?);
    }
    sweep(trial, &left).await?;
    trial.replay().await?;
    trial
        .shows_exactly("after the interrupted transactions were written again")
        .await
}

/// The records with these numbers, in batches of at most `size`.
fn cut(trial: &Trial, split: &SplitId, mut numbers: std::ops::Range<u64>, size: u32) -> Vec<Batch> {
    let samples = &trial.bench.samples;
    let capacity = trial.bench.capacity;
    let mut batches = Vec::new();
    while !numbers.is_empty() {
        let wanted = u32::try_from(numbers.end - numbers.start).map_or(size, |left| left.min(size));
        let batch = samples.batch(split, numbers.start, wanted, capacity, samples.framing());
        numbers.start += u64::from(batch.count.max(1));
        batches.push(batch);
    }
    batches
}

/// Writes and commits these batches as one epoch of `lane`, in new instances.
pub(super) async fn committed(trial: &mut Trial, lane: Lane, batches: &[Batch]) -> Checked {
    let mut writer = trial.open(Role::Writer, lane).await?;
    let ready = writer.prepare(&trial.claim_of(lane)?, batches).await?;
    writer.end().await?;
    trial.commit_in_new_committer(&[ready]).await
}
