//! Builds a slice from its records, in the same way when they are first read and in a replay.

use std::hash::Hasher as _;

use twox_hash::XxHash3_64;
use weir_protocol::{Hash, Slice, TAIL_BYTES};

/// A slice that is being built, record by record.
#[derive(Clone)]
pub(crate) struct GrowingSlice {
    /// The slice so far. Its hashes are not filled in until [`GrowingSlice::done`].
    pub(crate) slice: Slice,
    /// The last [`TAIL_BYTES`] bytes of the slice.
    tail: Vec<u8>,
    /// The running hash of the slice's bytes and gaps. It is present only if the slice has a
    /// content hash.
    content: Option<Box<XxHash3_64>>,
}

impl GrowingSlice {
    /// Starts an empty slice at the position of `slice`. The new slice hashes its content if
    /// `slice` has a content hash.
    pub(crate) fn new(slice: Slice) -> Self {
        Self {
            tail: Vec::new(),
            content: slice.content.map(|_| Box::default()),
            slice: Slice {
                records: 0,
                gaps: 0,
                bytes: 0,
                ..slice
            },
        }
    }

    /// Adds consecutive records, which may follow a gap in the record numbers.
    pub(crate) fn add(&mut self, first: u64, records: u64, bytes: &[u8]) {
        if self.slice.records == 0 {
            self.slice.first = first;
        }
        let gap = first.saturating_sub(self.slice.end());
        if let Some(content) = &mut self.content {
            if gap > 0 {
                content.write(&first.to_le_bytes());
            }
            content.write(bytes);
        }
        self.slice.gaps += gap;
        self.slice.records += records;
        self.slice.bytes += bytes.len() as u64;
        self.tail.extend_from_slice(
            bytes
                .get(bytes.len().saturating_sub(TAIL_BYTES)..)
                .unwrap_or_default(),
        );
        self.tail
            .drain(..self.tail.len().saturating_sub(TAIL_BYTES));
    }

    /// Appends the slice `next`, which directly follows this one. Neither may have a content hash.
    pub(crate) fn join(&mut self, next: &Self) {
        self.add(next.slice.first, next.slice.records, &next.tail);
        self.slice.gaps += next.slice.gaps;
        self.slice.bytes += next.slice.bytes - next.tail.len() as u64;
        self.slice.to.clone_from(&next.slice.to);
    }

    pub(crate) fn done(&self) -> Slice {
        Slice {
            tail: Hash::of(&self.tail),
            content: self.content.as_ref().map(|content| content.finish()),
            ..self.slice.clone()
        }
    }
}
