//! Decodes a split's next batch while the sinks work on the previous one.
//!
//! The caller has not yet said how large that batch may be, so it gets the limits of the previous
//! read. If the caller then passes other limits, the batch is dropped, and the split is opened
//! again at the first record that the caller has not received.

use weir_records::source::{BatchLimits, Read, SourceError};

use super::rows::RowReader;

/// A reader of Parquet rows that can be one batch ahead of its caller.
pub(super) struct ReadAhead {
    rows: RowReader,
    /// The limits of the caller's last read.
    limits: Option<BatchLimits>,
    pace: Pace,
    prefetched: Option<Prefetched>,
}

/// Whether the caller's reads have been regular enough to read ahead.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pace {
    /// Nothing says yet that another read with the same limits will come.
    Unknown,
    /// The last two reads had the same limits, and the last one returned a batch. So the next batch
    /// is read ahead.
    Steady,
    /// A prefetched read was dropped. Nothing more is read ahead, because opening the split again
    /// is slow.
    Irregular,
}

/// The result of reading the next batch before the caller has asked for it.
struct Prefetched {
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
            prefetched: None,
        }
    }

    /// Returns the next records. If the prefetched read has failed or had other limits, this calls
    /// `open` with a record number, to get a new reader of the split that begins at that record.
    pub(super) fn read(
        &mut self,
        limits: &BatchLimits,
        open: impl Fn(u64) -> Result<RowReader, SourceError>,
    ) -> Result<Read, SourceError> {
        let has_same_limits = self.limits.replace(*limits) == Some(*limits);
        let read = match self.prefetched.take() {
            Some(Prefetched {
                read: Some(read), ..
            }) if has_same_limits => Ok(read),
            Some(Prefetched { record, .. }) => {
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
            // Store the record number before the read, so that a panic also counts as a failure.
            let prefetched = self.prefetched.insert(Prefetched {
                record: self.rows.next_record(),
                read: None,
            });
            prefetched.read = Some(self.rows.read(&limits)?);
        }
        Ok(())
    }
}
