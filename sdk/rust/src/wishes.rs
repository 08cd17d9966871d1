//! The part of the profile that contract 0.3 has added.

/// What a sink asks for beyond its [`Profile`](crate::Profile), such as `Wishes::default().gaps()`.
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
    /// Lets a batch span gaps and tombstones, so that a compacted topic gives whole batches. Then
    /// use [`Batch::number`](crate::Batch::number), and never `first + index`.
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

    /// The host ends an epoch before a transaction has more records.
    pub fn max_transaction_records(self, records: u32) -> Self {
        Self {
            max_transaction_records: records,
            ..self
        }
    }

    /// The same for the bytes of their values.
    pub fn max_transaction_bytes(self, bytes: u32) -> Self {
        Self {
            max_transaction_bytes: bytes,
            ..self
        }
    }

    /// For a deferred sink: parts of up to 64 MiB. It takes the place of `max_batch_bytes`.
    pub fn max_part_bytes(self, bytes: u32) -> Self {
        Self {
            max_part_bytes: bytes,
            ..self
        }
    }
}
