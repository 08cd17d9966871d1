//! The files of an open transaction. This module cuts the output of the SDK's writer into upload
//! parts, keeps its memory within `buffer_bytes`, and does no I/O.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use weir_sdk::Error;
use weir_sdk::error::{Cause, broken, refused};
use weir_sdk::files::Writer;

use crate::Limits;

pub struct Files {
    /// Call [`Files::collect`] after each change.
    pub writer: Writer,
    /// All files, in the order in which they got their first bytes.
    pub all: Vec<File>,
    /// The parts that are ready. The sink removes them from here, and uploads them.
    pub ready: Vec<PendingPart>,
    /// Maps a stem (an expanded `prefix`) to the index of its open file, once that file has bytes.
    current: BTreeMap<String, usize>,
    /// The total capacity of the `tail` buffers of all files.
    tails_bytes: usize,
    limits: Limits,
}

#[derive(Default)]
pub struct File {
    pub stem: String,
    pub number: u32,
    pub bytes: u64,
    /// How many parts have become ready to send.
    pub parts: u32,
    pub has_ended: bool,
    /// The bytes that do not yet fill a part.
    tail: Vec<u8>,
}

/// A part of a multipart upload that is ready to be sent.
pub struct PendingPart {
    /// The index of the part's file in [`Files::all`].
    pub file: usize,
    /// The part's number in its upload, counted from 1.
    pub number: u32,
    pub bytes: weir_s3::Bytes,
}

impl Files {
    pub fn new(writer: Writer, limits: Limits) -> Self {
        Self {
            writer,
            all: Vec::new(),
            ready: Vec::new(),
            current: BTreeMap::new(),
            tails_bytes: 0,
            limits,
        }
    }

    /// Cuts the writer's new output into parts, and frees memory if needed. `fewer` is the sink's
    /// advice in the error about too many files.
    pub fn collect(&mut self, fewer: &str) -> Result<(), Error> {
        if self.writer.files() > self.limits.files {
            return Err(refused(format!(
                "a transaction would have more than {} files; make epochs shorter with \
                 `checkpoint.records`, {fewer}, or raise `buffer_bytes` and `roll_bytes`",
                self.limits.files
            ))
            .with_cause(Cause::EpochTooLarge));
        }
        self.take_pieces()?;
        if self.held_bytes() > self.limits.buffer_bytes {
            self.free_half()
        } else {
            Ok(())
        }
    }

    pub fn end_all(&mut self) -> Result<(), Error> {
        self.writer.end_all()?;
        self.take_pieces()
    }

    pub fn end_largest(&mut self, count: usize) -> Result<(), Error> {
        self.largest()
            .iter()
            .take(count)
            .try_for_each(|stem| self.writer.end(stem))?;
        self.take_pieces()
    }

    /// The memory that is left for parts in flight.
    pub fn room_bytes(&self) -> usize {
        self.limits.buffer_bytes.saturating_sub(self.held_bytes())
    }

    /// The memory of the bytes that are not in a ready part yet.
    fn held_bytes(&self) -> usize {
        self.writer.held_bytes() + self.tails_bytes
    }

    /// Frees memory down to half of `buffer_bytes`. If flushing the writer's largest buffers is not
    /// enough, it closes the largest files, because only the last part of an upload may be short.
    fn free_half(&mut self) -> Result<(), Error> {
        let half = self.limits.buffer_bytes / 2;
        self.writer.shrink(half)?;
        self.take_pieces()?;
        for stem in self.largest() {
            if self.held_bytes() <= half {
                break;
            }
            self.writer.end(&stem)?;
            self.take_pieces()?;
        }
        Ok(())
    }

    /// The stems of the open files, with the file that holds the most memory first.
    fn largest(&self) -> Vec<String> {
        let tail_bytes = |stem: &str| {
            self.current
                .get(stem)
                .and_then(|index| self.all.get(*index))
                .map_or(0, |file| file.tail.capacity())
        };
        let mut largest: Vec<_> = self
            .writer
            .open_files()
            .map(|(stem, bytes)| (bytes + tail_bytes(stem), stem))
            .collect();
        largest.sort_by_key(|(bytes, _)| Reverse(*bytes));
        largest
            .into_iter()
            .map(|(_, stem)| stem.to_owned())
            .collect()
    }

    fn take_pieces(&mut self) -> Result<(), Error> {
        for piece in self.writer.take_pieces() {
            let index = self.current.remove(&piece.stem).unwrap_or_else(|| {
                self.all.push(File {
                    stem: piece.stem.clone(),
                    number: piece.number,
                    ..File::default()
                });
                self.all.len() - 1
            });
            let file = self
                .all
                .get_mut(index)
                .ok_or_else(|| broken("a piece has no file"))?;
            let mut rest = piece.bytes.as_slice();
            self.tails_bytes -= file.tail.capacity();
            while !rest.is_empty() {
                rest = file.fill_tail(rest, self.limits.part_bytes);
                self.ready.extend(
                    (file.tail.len() == self.limits.part_bytes).then(|| file.take_tail(index)),
                );
            }
            self.ready
                .extend((piece.is_last && !file.tail.is_empty()).then(|| file.take_tail(index)));
            self.tails_bytes += file.tail.capacity();
            file.has_ended = piece.is_last;
            self.current
                .extend((!piece.is_last).then_some((piece.stem, index)));
        }
        Ok(())
    }
}

impl File {
    /// Appends to the next part, and returns the bytes that do not fit.
    fn fill_tail<'a>(&mut self, bytes: &'a [u8], part_bytes: usize) -> &'a [u8] {
        let length = self.tail.len();
        let capacity = self.tail.capacity();
        let (piece, rest) = bytes.split_at(bytes.len().min(part_bytes - length));
        if length + piece.len() > capacity {
            // A file that has filled one part is likely to fill the next.
            let wanted = if self.parts > 0 {
                part_bytes
            } else {
                (length + piece.len()).max(capacity + capacity / 2)
            };
            self.tail.reserve_exact(wanted.min(part_bytes) - length);
        }
        self.tail.extend_from_slice(piece);
        self.bytes += piece.len() as u64;
        rest
    }

    fn take_tail(&mut self, file: usize) -> PendingPart {
        self.parts += 1;
        PendingPart {
            file,
            number: self.parts,
            bytes: std::mem::take(&mut self.tail).into_boxed_slice().into(),
        }
    }
}
