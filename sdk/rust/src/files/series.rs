//! The files of one stem, which follow each other. Only the newest can be open.

use std::collections::BTreeMap;
use std::mem::take;

use weir_formats::short::{Interner, append};

use super::Piece;
use super::encoding::{ChunkSize, Encoding, File, Parts};
use crate::Error;
use crate::error::broken;

/// What all series of a writer share.
pub(super) struct Shared<'a> {
    pub(super) encoding: &'a dyn Encoding,
    pub(super) size: ChunkSize,
    pub(super) roll_bytes: Option<u64>,
    pub(super) totals: &'a mut Totals,
}

/// The sums over all series, and their output.
#[derive(Default)]
pub(super) struct Totals {
    pub(super) begun_files: usize,
    pub(super) ended_files: usize,
    pub(super) held_bytes: usize,
    /// The stems whose buffers become chunks after this batch.
    pub(super) due: Vec<String>,
    pub(super) pieces: Vec<Piece>,
    /// By the stem and the number of each ended file of a table.
    #[cfg(feature = "parquet")]
    pub(super) summaries: BTreeMap<(String, u32), super::parquet::Summary>,
}

/// All series of a writer, in the order of their stems.
#[derive(Default)]
pub(super) struct ByStem {
    places: BTreeMap<String, usize>,
    /// A faster way to the same places.
    quick: Interner,
    all: Vec<Series>,
}

impl ByStem {
    #[inline]
    pub(super) fn get_or_add(&mut self, stem: &str) -> Result<&mut Series, Error> {
        let place = self.quick.get(stem.as_bytes()).unwrap_or_else(|| {
            *self.places.entry(stem.to_owned()).or_insert_with(|| {
                self.all.push(Series::default());
                self.quick.add(stem.as_bytes())
            })
        });
        self.all
            .get_mut(place)
            .ok_or_else(|| broken("a stem has no files"))
    }

    pub(super) fn get_mut(&mut self, stem: &str) -> Option<&mut Series> {
        self.all.get_mut(*self.places.get(stem)?)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&String, &Series)> {
        self.places
            .iter()
            .filter_map(|(stem, place)| Some((stem, self.all.get(*place)?)))
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = (&String, &mut Series)> {
        let mut all: Vec<_> = self.all.iter_mut().map(Some).collect();
        self.places
            .iter()
            .filter_map(move |(stem, place)| Some((stem, all.get_mut(*place)?.take()?)))
    }
}

#[derive(Default)]
pub(super) struct Series {
    /// The number of the open file, or else of the next.
    number: u32,
    buffer: Vec<u8>,
    /// The records in the buffer.
    records: usize,
    /// None until the open file's first chunk.
    file: Option<Box<dyn File>>,
    /// The bytes in the open file's pieces.
    file_bytes: u64,
}

impl Series {
    pub(super) fn is_open(&self) -> bool {
        !self.buffer.is_empty() || self.file.is_some()
    }

    pub(super) fn held_bytes(&self) -> usize {
        self.buffer.capacity() + self.file.as_ref().map_or(0, |file| file.held_bytes())
    }

    #[inline]
    pub(super) fn append(
        &mut self,
        stem: &str,
        [first, second]: Parts<'_>,
        shared: &mut Shared<'_>,
    ) -> Result<(), Error> {
        let before = self.buffer.len();
        let added = first.len() + second.len();
        let ChunkSize {
            due_bytes,
            most_bytes,
            most_records,
        } = shared.size;
        shared.totals.begun_files += usize::from(added > 0 && !self.is_open());
        let capacity = self.buffer.capacity();
        if capacity - before < added {
            // The buffer doubles, but not beyond the largest chunk.
            self.buffer
                .reserve_exact(before.min(most_bytes.saturating_sub(before)).max(added));
            shared.totals.held_bytes += self.buffer.capacity() - capacity;
        }
        append(&mut self.buffer, first);
        if !second.is_empty() {
            append(&mut self.buffer, second);
        }
        self.records = self.records.saturating_add(1);
        if self.buffer.len() >= most_bytes || self.records >= most_records {
            return self.flush(stem, false, shared);
        }
        if before < due_bytes && self.buffer.len() >= due_bytes {
            shared.totals.due.push(stem.to_owned());
        }
        Ok(())
    }

    /// Like `flush`, unless the buffer has become a chunk since it was due.
    pub(super) fn flush_if_due(
        &mut self,
        stem: &str,
        shared: &mut Shared<'_>,
    ) -> Result<(), Error> {
        if self.buffer.len() >= shared.size.due_bytes {
            self.flush(stem, false, shared)
        } else {
            Ok(())
        }
    }

    /// Turns the buffer into a piece, and frees it. The file ends on request, or if it is large
    /// enough.
    pub(super) fn flush(
        &mut self,
        stem: &str,
        must_end: bool,
        shared: &mut Shared<'_>,
    ) -> Result<(), Error> {
        if self.buffer.is_empty() && !(must_end && self.is_open()) {
            return Ok(());
        }
        shared.totals.held_bytes -= self.held_bytes();
        let is_first = self.file.is_none();
        let mut file = self
            .file
            .take()
            .map_or_else(|| shared.encoding.begin_file(), Ok)?;
        let mut bytes = if self.buffer.is_empty() {
            Vec::new()
        } else {
            file.chunk(take(&mut self.buffer))?
        };
        self.file_bytes += bytes.len() as u64;
        self.records = 0;
        let number = self.number;
        let is_last = must_end
            || shared
                .roll_bytes
                .is_some_and(|limit| self.file_bytes >= limit);
        if is_last {
            let end = file.end()?;
            #[cfg(feature = "parquet")]
            shared.totals.summaries.extend(
                file.summary()
                    .map(|summary| ((stem.to_owned(), number), summary)),
            );
            bytes.reserve_exact(end.len());
            bytes.extend(end);
            *self = Self {
                number: number.saturating_add(1),
                ..Self::default()
            };
            shared.totals.ended_files += 1;
        } else {
            self.file = Some(file);
            shared.totals.held_bytes += self.held_bytes();
        }
        shared.totals.pieces.push(Piece {
            stem: stem.to_owned(),
            number,
            bytes,
            is_first,
            is_last,
        });
        Ok(())
    }
}
