//! Builds and sends the parts for the cases of a deferred sink.

use std::time::Duration;

use tokio::time::Instant;
use weir_pipeline::clock;
use weir_pipeline::deferred::{Cutter, PartLimits};
use weir_records::Batch;

use super::{PROBE_RECORDS, RECORDS, Trial, bug, random};
use crate::answer::Checked;

/// A part for a deferred sink: the records of one `send`, under one idempotency key.
#[derive(Clone, Debug)]
pub(crate) struct TestPart {
    /// The random bits from which the idempotency key is formed.
    pub(crate) number: u128,
    pub(crate) runs: Vec<Batch>,
    /// When the part was built. A repeated `send` reports the time since then.
    pub(crate) made: Instant,
    /// If set, even the first `send` tells the plugin that the part may have been sent this long
    /// ago.
    pub(crate) sent_before: Option<Duration>,
}

impl TestPart {
    /// The part's idempotency key. It is a version 8 UUID, like the keys of a host.
    pub(crate) fn key(&self) -> String {
        let digits =
            |shift: u32, count: u32| (self.number >> shift) & ((1_u128 << (4 * count)) - 1);
        format!(
            "{:08x}-{:04x}-8{:03x}-a{:03x}-{:012x}",
            digits(96, 8),
            digits(80, 4),
            digits(64, 3),
            digits(48, 3),
            digits(0, 12)
        )
    }

    /// Copies this part under two more keys. One differs from the original only in its first digit,
    /// and one only in its last.
    pub(crate) fn under_similar_keys(&self) -> [Self; 2] {
        [1_u128 << 127, 1].map(|bit| Self {
            number: self.number ^ bit,
            ..self.clone()
        })
    }

    pub(crate) fn records(&self) -> u32 {
        self.runs.iter().map(|run| run.count).sum()
    }

    /// The total size of the part's record values, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.runs.iter().map(|run| run.bytes.len()).sum()
    }
}

impl Trial {
    /// Cuts these records into parts as a host does. Each part has a new key.
    pub(crate) fn parts_of(&self, batches: Vec<Batch>) -> Checked<Vec<TestPart>> {
        let profile = &self.bench.profile;
        let mut cutter = Cutter::new(PartLimits::of(profile));
        for mut batch in batches {
            // Drop the columns that the profile does not ask for, because they would count towards
            // the size limit of a part.
            if !profile.keys {
                batch.keys = None;
            }
            if !profile.timestamps {
                batch.timestamps = None;
            }
            if !profile.headers {
                batch.headers = None;
            }
            cutter.push(batch);
        }
        let mut parts = Vec::new();
        while let Some(runs) = cutter
            .take_full()
            .map_err(|error| bug(&error.to_string()))?
            .or_else(|| cutter.take_rest())
        {
            parts.push(TestPart {
                number: u128::from_be_bytes(random()?),
                runs,
                made: clock::now(),
                sent_before: None,
            });
        }
        Ok(parts)
    }

    /// A part with as many of these records as fit.
    pub(crate) fn part_of(&self, batches: Vec<Batch>) -> Checked<TestPart> {
        self.parts_of(batches)?
            .into_iter()
            .next()
            .ok_or_else(|| bug("a part without records"))
    }

    /// A part of the next `records` records, or of fewer if they do not fit.
    pub(crate) fn part(&mut self, records: u32) -> Checked<TestPart> {
        let batches = self.batches(1, records);
        self.part_of(batches)
    }

    /// Sends a part in an instance of its own.
    pub(crate) async fn deliver(&mut self, part: &TestPart) -> Checked {
        let mut sender = self.committer().await?;
        sender.deliver(part).await?;
        sender.end().await
    }

    /// Sends a few new records in an instance of their own.
    pub(crate) async fn deliver_a_few(&mut self) -> Checked {
        let part = self.part(RECORDS)?;
        self.deliver(&part).await
    }

    /// Sends `PROBE_RECORDS` records, and returns how often the sender waited for its target.
    pub(super) async fn waits_of_a_part(&mut self) -> Checked<u32> {
        let mut sender = self.committer().await?;
        let part = self.part(PROBE_RECORDS)?;
        sender.plan(None);
        sender.deliver(&part).await?;
        let waits = sender.activity().answers;
        sender.end().await?;
        Ok(waits)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_a_uuid_and_similar_keys_differ_at_its_ends() {
        let part = TestPart {
            number: 0x0123_4567_89ab_cdef_0123_4567_89ab_cdef,
            runs: Vec::new(),
            made: clock::now(),
            sent_before: None,
        };
        assert_eq!(part.key(), "01234567-89ab-8def-a123-456789abcdef");
        let similar = part.under_similar_keys().map(|part| part.key());
        assert_eq!(
            similar,
            [
                "81234567-89ab-8def-a123-456789abcdef",
                "01234567-89ab-8def-a123-456789abcdee"
            ]
        );
    }
}
