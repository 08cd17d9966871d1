//! Rebuilds a lost transaction of dead letters from the decision and the re-read records.

use std::collections::BTreeMap;

use weir_protocol::{DeadLetter, PreparedHandle, SplitId};
use weir_records::{Batch, Profile};

use super::Value;
use super::lines::LetterBatches;
use crate::base::stop::Stop;
use crate::effects::context::Context;
use crate::effects::reread::{Replay, Reread};

impl Replay {
    /// The lost dead letters in batches.
    pub(crate) async fn letters_again(
        &self,
        context: &Context,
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
        let mut making = LetterBatches::within(context, &lost.transaction.sink, profile);
        let mut batches = Vec::new();
        let mut again = self.again(&lost.slices);
        while let Some(read) = again.next_of_any().await? {
            for (name, value) in values(&read, &due) {
                let Some(letter) = due.remove(&name) else {
                    continue;
                };
                let split = &letter.split;
                let place = match places.get(split) {
                    Some(place) => place,
                    None => {
                        let place = self.source.read().await.describe(split, None);
                        places.entry(split.clone()).or_insert(place)
                    }
                };
                batches.extend(making.add(place, letter, &value)?);
            }
        }
        batches.extend(making.finish());
        match due.keys().next() {
            Some((split, record)) => Err(Stop::internal(format!(
                "record {record} of split {split} is a dead letter and was not read again"
            ))),
            None => Ok(batches),
        }
    }
}

/// The records among those read that are due.
fn values(
    read: &Reread,
    due: &BTreeMap<(SplitId, u64), &DeadLetter>,
) -> Vec<((SplitId, u64), Value)> {
    let (split, first, count) = match read {
        Reread::Batch(batch) => (&batch.split, batch.first, u64::from(batch.count)),
        Reread::Undecodable(bad) => (&bad.split, bad.record, 1),
    };
    let value = |record: u64| match read {
        Reread::Batch(batch) => {
            Value::of(batch, u32::try_from(record.checked_sub(batch.first)?).ok()?)
        }
        Reread::Undecodable(bad) => Some(Value::of_undecodable(bad)),
    };
    let named = due.range((split.clone(), first)..(split.clone(), first.saturating_add(count)));
    named
        .filter_map(|(name, _)| Some((name.clone(), value(name.1)?)))
        .collect()
}
