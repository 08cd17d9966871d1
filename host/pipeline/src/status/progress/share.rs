//! The share of dead letters among a pipeline's newest records.

use crate::base::letter_limits::{LetterCount, RECORDS_FOR_A_SHARE};

/// The fewest dead letters for which a share is reported. With fewer, the share says little.
const FEW_LETTERS: u64 = 10;

/// The share of dead letters among about the newest thousand records, and at least the newest
/// epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RefusedShare(LetterCount);

impl RefusedShare {
    /// Adds the counts of a decided epoch, and scales down those of older epochs.
    pub(crate) fn add(&mut self, epoch: LetterCount) {
        let LetterCount { records, letters } = self.0;
        let kept = records.min(RECORDS_FOR_A_SHARE.saturating_sub(epoch.records));
        let older = (letters.saturating_mul(kept) + records / 2)
            .checked_div(records)
            .unwrap_or(0);
        self.0 = LetterCount {
            records: kept + epoch.records,
            letters: older + epoch.letters,
        };
    }

    /// Counts decided records as refused, because their target has refused them at the commit.
    pub(crate) fn add_refused(&mut self, records: u64) {
        self.0.letters += records;
        self.0.records = self.0.records.max(self.0.letters);
    }

    /// The share of refused records in percent, if it is more than half.
    pub fn most(self) -> Option<u64> {
        let LetterCount { records, letters } = self.0;
        (letters >= FEW_LETTERS && 2 * letters > records)
            .then(|| 100 * letters / records.max(letters))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_follows_the_newest_records() {
        let mut share = RefusedShare::default();
        let mut add = |records, letters| {
            share.add(LetterCount { records, letters });
            share.most()
        };
        assert_eq!(
            [
                add(9, 9),
                add(384, 383),
                add(0, 0),
                add(400, 0),
                add(1_000_000, 20),
                add(600, 600)
            ],
            [None, Some(99), Some(99), None, None, Some(60)]
        );
    }
}
