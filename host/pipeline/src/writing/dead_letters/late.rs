//! Late dead letters are those of records that a target refuses after their checkpoint. The ledger
//! takes them in one write, and a pipeline of their own delivers them to the dead-letter sink.
//! docs/internals/design/dead-letters.md has the sequences.

use std::sync::Arc;

use weir_ledger::Ledger;
use weir_ledger::letters::{LateLetters, Refused, short_reason};
use weir_protocol::notes::Note;
use weir_protocol::{DeadLetter, Generation, PipelineId, Refusal, SinkId, Transaction};
use weir_records::Batch;

use super::lines::line;
use super::{LetterDetails, MAX_LETTER_BYTES, RefusedRecord, cut, input, shown};
use crate::base::lease::Lease;
use crate::base::letter_limits::{LetterCount, Limits};
use crate::base::settings::DEAD_LETTER_SINK;
use crate::base::stop::Stop;
use crate::base::{ask, clock};
use crate::effects::effect;
use crate::ports::queue;
use crate::status::progress::Publisher;

/// The dead letter of a record that a sink has refused after its checkpoint.
pub(crate) struct LateLetter {
    letter: DeadLetter,
    /// The JSON line, with its line feed.
    pub(crate) line: Vec<u8>,
}

/// What the lines of a sink's late dead letters have in common.
pub(crate) struct LateRefusal<'a> {
    pub(crate) pipeline: &'a PipelineId,
    pub(crate) sink: &'a SinkId,
    pub(crate) details: LetterDetails<'a>,
}

/// Stores the late dead letters of one generation.
#[derive(Clone)]
pub(crate) struct LateLetterStore {
    pub(crate) ledger: Arc<dyn Ledger>,
    pub(crate) lease: Lease,
    pub(crate) progress: Publisher,
    /// The configured pipeline. It differs from the running one in a replay.
    pub(crate) owner: PipelineId,
    /// Absent if the pipeline has no dead-letter sink.
    pub(crate) limits: Option<Limits>,
    pub(crate) has_steps: bool,
}

impl LateRefusal<'_> {
    /// Makes the dead letter of one record of a batch that has `ends`. `place` is the readable name
    /// of the batch's split.
    pub(crate) fn letter(
        &self,
        (batch, index): (&Batch, u32),
        place: &str,
        reason: &str,
    ) -> Result<LateLetter, Stop> {
        let value = RefusedRecord::of(batch, index)
            .ok_or_else(|| Stop::internal(format!("a batch of {} cannot be cut", batch.split)))?;
        let letter = DeadLetter {
            has_details: true,
            split: batch.split.clone(),
            record: batch.number(index),
            refusals: vec![Refusal::new(Some(self.sink), value.stage, cut(reason))],
            source_record: value.source_record,
            has_envelope: true,
        };
        let mut details = self.details;
        if let Some(header) = &value.header {
            details.columns = header;
        }
        let line = line(self.pipeline, place, &letter, &value, details);
        Ok(LateLetter { letter, line })
    }
}

impl LateLetterStore {
    /// Checks that so many records of a sink may become dead letters. The error is a clause that
    /// says why not.
    pub(crate) fn admit(&self, sink: &SinkId, records: u64) -> Result<(), String> {
        match &self.limits {
            _ if sink.as_str() == DEAD_LETTER_SINK => {
                Err("the records are dead letters themselves".to_owned())
            }
            None => Err("the pipeline has no `dead_letter`".to_owned()),
            Some(limits) => limits
                .allows(count(records), clock::now())
                .map_err(|exceeded| exceeded.describe(limits)),
        }
    }

    /// Like [`Self::admit`], for finished dead letters.
    pub(crate) fn admit_lines(letters: &[LateLetter]) -> Result<(), String> {
        let bytes: usize = letters.iter().map(|it| it.line.len()).sum();
        if bytes <= MAX_LETTER_BYTES {
            return Ok(());
        }
        Err(format!(
            "the dead letters have more than {MAX_LETTER_BYTES} bytes"
        ))
    }

    /// Writes dead letters to the ledger, and returns their note. `key` names their part or
    /// transaction. The write is repeated until its outcome is known, because the records must not
    /// be sent again once they have dead letters.
    pub(crate) async fn store(
        &self,
        generation: Generation,
        (transaction, key): (&Transaction, &str),
        letters: Vec<LateLetter>,
    ) -> Result<Note, Stop> {
        let pipeline = self.progress.pipeline();
        let records = letters.len() as u64;
        let examples = shown(letters.iter().map(|it| it.letter.clone()));
        let format = queue::Records {
            input: input(),
            before_steps: false,
            is_fix: false,
        };
        let late = LateLetters {
            note: refusal_note(transaction, key, records),
            epoch: transaction.epoch,
            queue: queue::new(&self.owner, &DEAD_LETTER_SINK.parse()?, &format)?,
            letters: Vec::from_iter(letters.into_iter().map(|it| self.queued(it))),
        };
        let write = || self.ledger.store_late_letters(pipeline, generation, &late);
        let what = format!("the ledger has stored the dead letters of {key}");
        effect::store_late_letters(ask::until_answered(&self.lease, &what, write)).await??;
        if let Some(limits) = &self.limits {
            limits.decided(count(records), clock::now());
        }
        self.progress
            .update(|progress| progress.became_late_letters(transaction, records));
        if let Some(count) = self.progress.letters(records) {
            let epoch = transaction.epoch;
            tracing::warn!(%pipeline, %epoch, "{count} records became dead letters, such as{examples}");
        }
        Ok(late.note)
    }

    /// The ledger's row and the queue's record for a dead letter.
    fn queued(&self, LateLetter { letter, line }: LateLetter) -> (Refused, Vec<u8>) {
        let refusal = letter.refusals.into_iter().next();
        let refused = Refused {
            split: letter.split,
            record: letter.record,
            source_record: letter.source_record,
            reason: short_reason(refusal.as_ref().map_or("", |it| &it.reason)),
            sink: refusal.and_then(|it| it.sink),
            is_behind_steps: self.has_steps,
        };
        (refused, queue::encode(Some(line.trim_ascii_end()), None))
    }
}

/// The note that the target of a transaction lacks so many records of the part or label `key`.
pub(crate) fn refusal_note(transaction: &Transaction, key: &str, records: u64) -> Note {
    Note::Refused {
        key: key.to_owned(),
        sink: transaction.sink.clone(),
        records,
        epoch: transaction.epoch,
    }
}

/// The records of late dead letters were counted when their checkpoint completed.
fn count(letters: u64) -> LetterCount {
    LetterCount {
        records: 0,
        letters,
    }
}
