//! Rebuilds a lost transaction of dead letters from the decision and the re-read records.

use std::collections::BTreeMap;

use weir_protocol::{DeadLetter, PreparedHandle, Refusal, SplitId};
use weir_records::{Batch, Profile};

use super::lines::LetterBatches;
use super::{RefusedRecord, Stage, stage_of};
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;
use crate::effects::reread::{Reread, SliceReplayer};

impl SliceReplayer {
    /// Rebuilds the batches of dead letters that the transaction `lost` held.
    pub(crate) async fn letters_again(
        &self,
        context: &GenerationContext,
        profile: &Profile,
        lost: &PreparedHandle,
    ) -> Result<Vec<Batch>, Stop> {
        let named = |letter: &DeadLetter| (letter.split.clone(), letter.record);
        let mut due: BTreeMap<(SplitId, u64), &DeadLetter> = lost
            .dead_letters
            .iter()
            .map(|letter| (named(letter), letter))
            .collect();
        let mut places: BTreeMap<SplitId, String> = BTreeMap::new();
        let mut batcher = LetterBatches::within(context, &lost.transaction.sink, profile);
        let mut batches = Vec::new();
        let has_window = context.settings.steps.window.is_some();
        let mut again = self.again(&lost.slices);
        while let Some(read) = again.next_of_any().await? {
            for (name, mut value) in values(&read, &due) {
                let Some(letter) = due.remove(&name) else {
                    continue;
                };
                value.stage = match read {
                    // `route` refuses a record after the steps, as a sink does.
                    Reread::Batch(_) if context.router.is_some() => Stage::AfterSteps,
                    _ => stage_in_repair(&read, &letter.refusals, has_window),
                };
                let split = &letter.split;
                let place = match places.get(split) {
                    Some(place) => place,
                    None => {
                        let place = self.source.read().await.describe(split, None);
                        places.entry(split.clone()).or_insert(place)
                    }
                };
                batches.extend(batcher.add(place, letter, &value)?);
            }
        }
        batches.extend(batcher.finish());
        match due.keys().next() {
            Some((split, record)) => Err(Stop::internal(format!(
                "record {record} of split {split} is a dead letter and was not read again"
            ))),
            None => Ok(batches),
        }
    }
}

/// The contents of those records in `read` that are among the dead letters in `due`.
fn values(
    read: &Reread,
    due: &BTreeMap<(SplitId, u64), &DeadLetter>,
) -> Vec<((SplitId, u64), RefusedRecord)> {
    let (split, first, count) = match read {
        Reread::Batch(batch) => (&batch.split, batch.first, u64::from(batch.count)),
        Reread::Undecodable(bad, _) => (&bad.split, bad.record, 1),
    };
    let value = |record: u64| match read {
        Reread::Batch(batch) => {
            RefusedRecord::of(batch, u32::try_from(record.checked_sub(batch.first)?).ok()?)
        }
        Reread::Undecodable(bad, stage) => Some(RefusedRecord::of_undecodable(bad, *stage)),
    };
    let named = due.range((split.clone(), first)..(split.clone(), first.saturating_add(count)));
    named
        .filter_map(|(name, _)| Some((name.clone(), value(name.1)?)))
        .collect()
}

/// The stage of a dead letter that a repair writes again. A checkpoint of Weir 0.6.0 or earlier does
/// not store the stage, but the second read meets the same refusal as the first one.
fn stage_in_repair(read: &Reread, refusals: &[Refusal], has_window: bool) -> Stage {
    if refusals
        .iter()
        .all(|it| it.sink.is_some() || it.stage.is_some())
    {
        return stage_of(refusals);
    }
    match read {
        Reread::Undecodable(_, stage) => *stage,
        // Apart from the sinks, only a window refuses a record of a batch.
        Reread::Batch(_) if has_window => Stage::BeforeSteps,
        // The configuration has changed, and accepts the record now. Only the message is left.
        Reread::Batch(_) => stage_of(refusals),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use weir_records::source::{SourceError, Undecodable};
    use weir_records::{BatchBuilder, Envelope};

    use super::*;

    #[test]
    fn a_repair_takes_the_stage_from_the_second_read() {
        let split = SplitId::try_from("a".to_owned()).unwrap();
        let batch = || Reread::Batch(BatchBuilder::default().finish(split.clone(), 0));
        let refused = |stage| {
            let bad = Undecodable {
                source_record: None,
                split: split.clone(),
                record: 0,
                bytes: "x".into(),
                is_cut: false,
                envelope: Envelope::default(),
                header: None,
                error: SourceError::stop(crate::base::codes::INTERNAL, String::new()),
            };
            Reread::Undecodable(bad, stage)
        };
        let misleading = "record 0 of step-rejected.jsonl: not JSON";
        // The columns: the read, the refusing sink, the reason, `has_window`, the stage.
        for (read, sink, reason, has_window, stage) in [
            (
                refused(Stage::Undecoded),
                None,
                misleading,
                true,
                Stage::Undecoded,
            ),
            (
                refused(Stage::BeforeSteps),
                None,
                "no",
                false,
                Stage::BeforeSteps,
            ),
            (batch(), Some("doris"), misleading, true, Stage::AfterSteps),
            (batch(), None, "no", true, Stage::BeforeSteps),
            (batch(), None, "not JSON", false, Stage::Undecoded),
        ] {
            let refusals = [Refusal {
                sink: sink.map(|name| name.parse().unwrap()),
                reason: reason.to_owned(),
                stage: None,
            }];
            assert_eq!(
                stage_in_repair(&read, &refusals, has_window),
                stage,
                "{reason}"
            );
        }
    }
}
