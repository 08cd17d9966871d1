//! Computes marks, which are hashes of bytes well before the read offset. A mark identifies a file
//! that has become shorter than that offset.

use std::fs::File;
use std::io;

use super::blocks::push_tail;
use crate::common::identity::{read_at_most, short_hash};
use crate::common::position::{FilePosition, hashed_length};

/// Hashes of the bytes before the two largest powers of two passed so far. The smaller is the
/// current mark, and the larger is the next.
#[derive(Clone, Debug, Default)]
pub(crate) struct MarkHashes {
    start: u64,
    mark: Option<String>,
    next: Option<String>,
}

impl MarkHashes {
    /// Recomputes the marks of an uncompressed file that was read up to `offset`.
    pub(crate) fn read(file: &File, start: u64, offset: u64) -> io::Result<Self> {
        let hash = |power: Option<u64>| {
            let Some(end) = power.map(|power| start + power) else {
                return Ok(None);
            };
            let bytes = hashed_length(start, end);
            read_at_most(file, end - bytes as u64, bytes).map(|found| Some(short_hash(&found)))
        };
        let newest = offset
            .saturating_sub(start)
            .checked_ilog2()
            .map(|log| 1 << log);
        let mark = newest.filter(|power| *power > 1).map(|power| power / 2);
        Ok(Self {
            start,
            mark: hash(mark)?,
            next: hash(newest)?,
        })
    }

    /// Takes the mark that is stored in the position of a compressed file. Recomputing it would
    /// require decompressing the file again.
    pub(crate) fn noted(position: &FilePosition) -> Self {
        Self {
            start: position.range.leading_nuls,
            mark: position.evidence.mark_hash.clone(),
            next: None,
        }
    }

    /// Advances over `bytes`, which start at `offset`. `recent` holds the bytes before them.
    pub(crate) fn pass(&mut self, offset: u64, recent: &[u8], bytes: &[u8]) {
        let from = offset.saturating_sub(self.start);
        let to = from + bytes.len() as u64;
        // Only the two largest powers of two are kept, so skip the smaller ones.
        let newest = to.checked_ilog2().map_or(0, |log| 1_u64 << log);
        let mut power = from
            .checked_ilog2()
            .map_or(1, |log| 2 << log)
            .max(newest / 2);
        while power <= to {
            let mut window = recent.to_vec();
            push_tail(
                &mut window,
                bytes.get(..(power - from) as usize).unwrap_or(bytes),
            );
            self.mark = self.next.take();
            self.next = Some(short_hash(
                window
                    .get(window.len().saturating_sub(hashed_length(0, power))..)
                    .unwrap_or_default(),
            ));
            power *= 2;
        }
    }

    pub(crate) fn mark(&self) -> Option<&String> {
        self.mark.as_ref()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use std::io::Write as _;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// The mark matches the position for any sequence of read sizes.
        #[test]
        fn marks_are_the_same_in_pieces_and_at_once(start in 0..20u64, pieces in prop::collection::vec(0..700usize, 0..12)) {
            let mut file = tempfile::tempfile().unwrap();
            let total: usize = pieces.iter().sum();
            let bytes: Vec<u8> = (0..start as usize + total).map(|at| (at * 7 % 251) as u8).collect();
            file.write_all(&bytes).unwrap();
            let mut marks = MarkHashes { start, ..MarkHashes::default() };
            let mut offset = start; let mut recent = Vec::new();
            for length in pieces {
                let piece = &bytes[offset as usize..][..length];
                marks.pass(offset, &recent, piece);
                push_tail(&mut recent, piece);
                offset += length as u64;
                let again = MarkHashes::read(&file, start, offset).unwrap();
                prop_assert_eq!((marks.mark(), &marks.next), (again.mark(), &again.next));
                let position = FilePosition::beginning(String::new(), 0, None, false).with(|position| { position.range.leading_nuls = start; position.cursor.offset = offset; });
                let asked = position.mark_end().map(|end| {
                    let length = hashed_length(start, end);
                    short_hash(&bytes[end as usize - length..][..length])
                });
                prop_assert_eq!(marks.mark().cloned(), asked);
            }
        }
    }
}
