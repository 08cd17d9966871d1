//! Decodes a split's next batch while the sinks work on the previous one.
//!
//! That batch is a guess, because the caller has not yet said how large it may be. A wrong guess is
//! dropped, and the split is opened again at the first record that the caller has not received.

use weir_records::source::{BatchLimits, Read, SourceError};

use super::rows::RowReader;

pub(super) struct ReadAhead {
    rows: RowReader,
    /// The limits of the caller's last read.
    limits: Option<BatchLimits>,
    pace: Pace,
    guess: Option<Guess>,
}

/// How regular the caller's reads have been.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pace {
    /// Nothing says yet that another read with the same limits will come.
    Unknown,
    /// The last two reads had the same limits, and the split has not ended.
    Steady,
    /// A guess was dropped. No further one is made, because opening the split again is slow.
    Irregular,
}

/// A read that was made before the caller asked for it.
struct Guess {
    /// The number of the first record that the caller has not received.
    record: u64,
    /// `None` if the read has failed.
    read: Option<Read>,
}

impl ReadAhead {
    pub(super) fn new(rows: RowReader) -> Self {
        Self {
            rows,
            limits: None,
            pace: Pace::Unknown,
            guess: None,
        }
    }

    /// Returns the next records. `open` opens the split at the record with the given number.
    pub(super) fn read(
        &mut self,
        limits: &BatchLimits,
        open: impl Fn(u64) -> Result<RowReader, SourceError>,
    ) -> Result<Read, SourceError> {
        let has_same_limits = self.limits.replace(*limits) == Some(*limits);
        let read = match self.guess.take() {
            Some(Guess {
                read: Some(read), ..
            }) if has_same_limits => Ok(read),
            Some(Guess { record, .. }) => {
                self.pace = Pace::Irregular;
                self.rows = open(record)?;
                self.rows.read(limits)
            }
            None => self.rows.read(limits),
        };
        if self.pace != Pace::Irregular {
            let is_steady = has_same_limits && matches!(read, Ok(Read::Batch(_)));
            self.pace = if is_steady {
                Pace::Steady
            } else {
                Pace::Unknown
            };
        }
        read
    }

    /// Makes the next read now, if the caller is likely to ask for it.
    pub(super) fn read_ahead(&mut self) -> Result<(), SourceError> {
        if let (Pace::Steady, Some(limits)) = (self.pace, self.limits) {
            // The guess is stored first, so that it also counts as failed after a panic.
            let guess = self.guess.insert(Guess {
                record: self.rows.next_record(),
                read: None,
            });
            guess.read = Some(self.rows.read(&limits)?);
        }
        Ok(())
    }
}
