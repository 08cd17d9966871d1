//! Cases about a plugin's use of memory and time.

use std::time::Duration;

use crate::answer::{CaseExit, Checked};
use crate::subject::TestInstance;
use crate::trial::Trial;

/// The number of epochs before memory is first measured, so that the plugin can allocate its
/// buffers.
const WARM_UP_EPOCHS: u32 = 4;
/// The number of epochs in the first round of measurement.
const EPOCHS: u32 = 12;
/// The number of full batches in each epoch of the case with many epochs.
const BATCHES: u32 = 2;
/// The number of full batches in the long epoch before memory is first measured.
const WARM_UP_BATCHES: u32 = 8;
/// The number of batches of the long epoch in the first round of measurement.
const LONG_BATCHES: u32 = 24;
/// The number of full parts before a sender's memory is first measured.
const WARM_UP_PARTS: u32 = 4;
/// The number of parts in the first round of measurement.
const PARTS: u32 = 32;
/// The relative lengths of the rounds in which a plugin can show that its memory has stopped
/// growing. A garbage collector may start only after many small batches, but a leak grows in every
/// round. The lengths double, so that a buffer that grows by doubling also grows in each round.
const ROUNDS: [u32; 4] = [1, 2, 4, 8];
/// If memory has grown by more than this after the second round, the case fails without further
/// rounds.
const GARBAGE_BYTES: usize = 32 * 1024 * 1024;
/// Memory growth up to this size in one round is tolerated, because it may be uncollected garbage.
const NOISE_BYTES: usize = 2 * 1024 * 1024;

pub(super) async fn memory_does_not_grow_with_the_number_of_epochs(trial: &mut Trial) -> Checked {
    let records = batch_records(
        trial,
        (WARM_UP_EPOCHS + EPOCHS) * BATCHES,
        "memory over many large epochs",
    )
    .await?;
    let mut writer = trial.writer().await?;
    let mut committer = trial.committer().await?;
    for _ in 0..WARM_UP_EPOCHS {
        epoch(trial, &mut writer, &mut committer, records).await?;
    }
    let mut memory = MemoryTracker::new(&writer);
    loop {
        let mut written = 0;
        for _ in 0..EPOCHS * memory.next_round("the epochs of one writer")? {
            written += epoch(trial, &mut writer, &mut committer, records).await?;
        }
        if memory.is_flat(&writer, written) {
            break;
        }
    }
    writer.end().await?;
    committer.end().await
}

/// Commits one epoch, and returns its size in bytes.
async fn epoch(
    trial: &mut Trial,
    writer: &mut TestInstance,
    committer: &mut TestInstance,
    records: u32,
) -> Checked<usize> {
    let batches = trial.batches(BATCHES, records);
    let ready = trial.prepare_these(writer, &batches).await?;
    trial.commit(committer, &ready).await?;
    Ok(batches.iter().map(|batch| batch.bytes.len()).sum())
}

pub(super) async fn memory_does_not_grow_with_the_length_of_an_epoch(trial: &mut Trial) -> Checked {
    let records = batch_records(
        trial,
        WARM_UP_BATCHES + LONG_BATCHES,
        "memory in one long epoch",
    )
    .await?;
    let mut writer = trial.writer().await?;
    let claim = trial.claim()?;
    let warm_up = trial.batches(WARM_UP_BATCHES, records);
    let mut taken = writer.write(&claim, &warm_up).await?;
    let mut memory = MemoryTracker::new(&writer);
    loop {
        let mut written = 0;
        for _ in 0..LONG_BATCHES * memory.next_round("one epoch")? {
            for batch in trial.batches(1, records) {
                taken += writer.take(&claim, &batch).await?;
                written += batch.bytes.len();
            }
        }
        if memory.is_flat(&writer, written) {
            break;
        }
    }
    let ready = writer.prepared(&claim, taken).await?;
    memory.ends_flat(&writer)?;
    writer.end().await?;
    trial.commit_in_new_committer(&[ready]).await
}

pub(super) async fn a_sender_does_not_grow_with_the_number_of_parts(trial: &mut Trial) -> Checked {
    let records =
        batch_records(trial, WARM_UP_PARTS + PARTS, "memory over many large parts").await?;
    let mut sender = trial.committer().await?;
    parts(trial, &mut sender, WARM_UP_PARTS, records).await?;
    let mut memory = MemoryTracker::new(&sender);
    loop {
        let sent = parts(
            trial,
            &mut sender,
            PARTS * memory.next_round("the parts of one sender")?,
            records,
        )
        .await?;
        if memory.is_flat(&sender, sent) {
            return sender.end().await;
        }
    }
}

/// Sends `count` parts of `records` records each, and returns their total size in bytes.
async fn parts(
    trial: &mut Trial,
    sender: &mut TestInstance,
    count: u32,
    records: u32,
) -> Checked<usize> {
    let mut sent = 0;
    for _ in 0..count {
        let part = trial.part(records)?;
        sender.deliver(&part).await?;
        sent += part.bytes();
    }
    Ok(sent)
}

/// The number of records per batch for a case that writes `batches` batches. That is a full batch
/// unless the plugin is too slow, in which case the report lists `what` as unchecked.
async fn batch_records(trial: &mut Trial, batches: u32, what: &str) -> Checked<u32> {
    let records = trial.affordable_records(batches).await?;
    if records < trial.bench.capacity.records {
        trial.bench.skip(
            what,
            format!(
                "the plugin waits for its target after each record, so each batch had only \
                 {records}"
            ),
        );
    }
    Ok(records)
}

/// Tracks the growth of an instance's memory from round to round.
struct MemoryTracker {
    /// The instance's memory before the first round, in bytes.
    first: usize,
    /// The instance's memory after the latest round, in bytes.
    last: usize,
    /// The bytes of records written in all rounds so far.
    written: usize,
    rounds: std::slice::Iter<'static, u32>,
}

impl MemoryTracker {
    fn new(subject: &TestInstance) -> Self {
        Self {
            first: subject.memory_bytes(),
            last: subject.memory_bytes(),
            written: 0,
            rounds: ROUNDS.iter(),
        }
    }

    /// The relative length of the next round. Fails if no round is left, or if the growth exceeds
    /// `GARBAGE_BYTES` after two rounds. `over` describes the workload for the report.
    fn next_round(&mut self, over: &str) -> Checked<u32> {
        let grown = self.last - self.first;
        match self.rounds.next() {
            Some(length) if *length <= 2 || grown <= GARBAGE_BYTES => Ok(*length),
            _ => {
                let looked_at = format!(
                    "the instance's memory over {} bytes in {over}",
                    self.written
                );
                let expected = format!(
                    "the {} bytes that it had before, or growth that stops",
                    self.first
                );
                Err(CaseExit::found(
                    looked_at,
                    expected,
                    format!("{grown} bytes more, and still growing"),
                ))
            }
        }
    }

    /// Ends a round. Returns whether memory grew by at most half of the bytes `written`, or by at
    /// most `NOISE_BYTES`.
    fn is_flat(&mut self, subject: &TestInstance, written: usize) -> bool {
        let grown = subject.memory_bytes().saturating_sub(self.last);
        self.last += grown;
        self.written += written;
        grown <= NOISE_BYTES.max(written / 2)
    }

    /// Fails if memory grew during `precommit` as if the plugin had loaded the whole epoch.
    fn ends_flat(mut self, subject: &TestInstance) -> Checked {
        let before = self.last;
        if self.is_flat(subject, self.written) {
            return Ok(());
        }
        let expected = format!("the {before} bytes that it had before, or little more");
        Err(CaseExit::found(
            "the instance's memory in the precommit of a long epoch",
            expected,
            format!("{} bytes more", self.last - before),
        ))
    }
}

pub(super) async fn every_call_ends_within_its_limit(trial: &mut Trial) -> Checked {
    if trial.bench.plugin.is_deferred() {
        trial.deliver_a_few().await?;
    } else {
        trial.prepare_and_commit_in_new_instances().await?;
    }
    let limit = trial.bench.sink.limits.call;
    if let Some(call) = trial.bench.timed_out() {
        let expected = format!(
            "a result within {}, and the plugin's own time-outs below that",
            humantime::format_duration(limit)
        );
        return Err(CaseExit::found(call, expected, "none"));
    }
    let slowest = trial
        .bench
        .slowest()
        .into_iter()
        .max_by_key(|(_, took)| *took);
    if let Some((call, took)) = slowest {
        let took = Duration::from_millis(u64::try_from(took.as_millis()).unwrap_or(u64::MAX));
        trial.note(format!(
            "the slowest call was {call}, which took {}",
            humantime::format_duration(took)
        ));
    }
    Ok(())
}
