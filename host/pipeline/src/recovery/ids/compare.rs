//! Reads a split's undecided records again, and compares them with those that were sent.

use std::collections::BTreeMap;
use std::time::Duration;

use weir_protocol::notes::SentRecords;
use weir_protocol::{Position, SplitId};
use weir_records::source::{BatchLimits, Read, SourceError, SplitReader};

use crate::base::clock;
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;
use crate::effects::ids::hash;

/// The pause before another read of an idle split. A source that follows its input may need a
/// moment to return records that it already has.
const IDLE_PAUSE: Duration = Duration::from_millis(100);
const IDLE_PAUSES: u32 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RecordComparison {
    /// A later decision covers all the sent records.
    Decided,
    /// A later decision covers some of the sent records, so the others cannot be compared.
    PartlyDecided,
    Same,
    /// The records differ from those that were sent, or they are gone.
    Other,
}

/// Compares each range in `sent` with the records that the split has now, reading from the position
/// `from`. Returns the results in the same order.
pub(super) async fn all(
    context: &GenerationContext,
    split: &SplitId,
    from: Option<&Position>,
    sent: &[SentRecords],
) -> Result<Vec<RecordComparison>, Stop> {
    match compare(context, split, from, sent).await {
        Err(error) if error.retry => Err(Stop::from_source(split, error)),
        found => Ok(found.unwrap_or_else(|_| vec![RecordComparison::Other; sent.len()])),
    }
}

async fn compare(
    context: &GenerationContext,
    split: &SplitId,
    from: Option<&Position>,
    sent: &[SentRecords],
) -> Result<Vec<RecordComparison>, SourceError> {
    let mut reader = context.source().await.open(split, from).await?;
    let next = reader.next_record();
    let undecided = || sent.iter().filter(|records| records.first >= next);
    let mut sums = BTreeMap::from_iter(
        undecided()
            .flat_map(|records| [records.first, records.end])
            .map(|number| (number, None)),
    );
    sum_hashes(
        &mut *reader,
        &BatchLimits {
            ends: true,
            ..context.replay.limits
        },
        &mut sums,
    )
    .await?;
    // A newer note that begins at the position covers the rest of an older one.
    let covered = undecided().map(|records| records.end).max().unwrap_or(next);
    let sum_before = |number: u64| sums.get(&number).copied().flatten();
    let judge = |&SentRecords { first, end, sum }: &SentRecords| {
        if first < next {
            return if end <= covered {
                RecordComparison::Decided
            } else {
                RecordComparison::PartlyDecided
            };
        }
        match (sum_before(first), sum_before(end)) {
            (Some(from), Some(to)) if to.wrapping_sub(from) == sum => RecordComparison::Same,
            _ => RecordComparison::Other,
        }
    };
    Ok(sent.iter().map(judge).collect())
}

/// Reads the split, and fills `sums`: each record number in it gets the sum of the hashes of the
/// records before it. A number beyond the split's end gets none.
async fn sum_hashes(
    reader: &mut dyn SplitReader,
    limits: &BatchLimits,
    sums: &mut BTreeMap<u64, Option<u64>>,
) -> Result<(), SourceError> {
    let mut wanted = sums.iter_mut().peekable();
    let mut sum = 0_u64;
    let mut pauses = 0;
    loop {
        while let Some((_, found)) = wanted.next_if(|(number, _)| **number <= reader.next_record())
        {
            *found = Some(sum);
        }
        if wanted.peek().is_none() {
            return Ok(());
        }
        match reader.read(limits).await? {
            Read::Batch(batch) => {
                for index in 0..batch.count {
                    while let Some((_, found)) =
                        wanted.next_if(|(number, _)| **number <= batch.number(index))
                    {
                        *found = Some(sum);
                    }
                    sum = sum.wrapping_add(hash(&batch, index));
                }
            }
            Read::Undecodable(_) | Read::Skipped => {}
            Read::Idle if pauses < IDLE_PAUSES => {
                pauses += 1;
                clock::sleep(IDLE_PAUSE).await;
            }
            Read::Idle | Read::End => return Ok(()),
        }
    }
}
