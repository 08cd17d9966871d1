//! The sink options that contract 0.3 added to the profile.

/// A sink's options: the features and limits that it asks the host for, in addition to its
/// [`Profile`](crate::Profile). Build them like `Wishes::default().gaps()`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct Wishes {
    pub(crate) gaps: bool,
    pub(crate) joint_commit: bool,
    pub(crate) max_transaction_records: u32,
    pub(crate) max_transaction_bytes: u32,
    pub(crate) max_part_bytes: u32,
}

impl Wishes {
    /// Lets a batch span tombstones and gaps in the record numbers, so that a compacted topic gives
    /// full batches. The sink must then use [`Batch::number`](crate::Batch::number), and never
    /// `first + index`.
    pub fn gaps(self) -> Self {
        Self { gaps: true, ..self }
    }

    /// Lets the host call [`Sink::commit_all`](crate::Sink::commit_all).
    pub fn joint_commit(self) -> Self {
        Self {
            joint_commit: true,
            ..self
        }
    }

    /// Limits the records in one transaction. The host ends the epoch before a transaction has
    /// more.
    pub fn max_transaction_records(self, records: u32) -> Self {
        Self {
            max_transaction_records: records,
            ..self
        }
    }

    /// Limits the bytes of the record values in one transaction. The host ends the epoch before a
    /// transaction has more.
    pub fn max_transaction_bytes(self, bytes: u32) -> Self {
        Self {
            max_transaction_bytes: bytes,
            ..self
        }
    }

    /// Sets the maximum size of a deferred sink's parts, which can be up to 64 MiB. This replaces
    /// the profile's `max_batch_bytes`.
    pub fn max_part_bytes(self, bytes: u32) -> Self {
        Self {
            max_part_bytes: bytes,
            ..self
        }
    }
}
