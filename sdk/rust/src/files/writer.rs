//! Turns the batches of one transaction into the bytes of its files.

#[cfg(feature = "parquet")]
pub mod table;

use std::cmp::Reverse;

use super::encoding::{ChunkSize, Encoding, Parts};
use super::series::{ByStem, Shared, Totals};
use super::{Router, Settings};
use crate::{Batch, Error, Input, Rejection};

/// A chunk of a file: the next bytes that the sink must append to it. The pieces of a file come in
/// order, and each stem has one open file at a time.
#[derive(Debug, PartialEq, Eq)]
pub struct Piece {
    /// The file's path prefix: the `prefix` template, filled for its records. The stem and `number`
    /// identify the file.
    pub stem: String,
    /// The file's number among the files of this stem, counted from 0.
    pub number: u32,
    /// The bytes to store, already compressed, and with the header in a first piece. They can be
    /// empty only in a last piece that is not also the first.
    pub bytes: Vec<u8>,
    /// Whether this is the first piece of its file.
    pub is_first: bool,
    /// Whether this is the last piece of its file.
    pub is_last: bool,
}

/// Encodes the records of one transaction as files. It keeps one buffer for each stem, turns full
/// buffers into [`Piece`]s, and does no I/O.
///
/// After each call that changes the writer, store the result of [`Writer::take_pieces`]. After an
/// error, drop the writer.
pub struct Writer {
    stems: Stems,
    encoding: Box<dyn Encoding>,
    #[cfg(feature = "parquet")]
    follower: Option<Box<super::parquet::Follower>>,
    roll_bytes: Option<u64>,
    series: ByStem,
    totals: Totals,
    records: u64,
}

enum Stems {
    Fixed(String),
    Routed(Box<Router>),
    #[cfg(feature = "parquet")]
    Partitioned(Box<dyn table::Partitioner>),
}

impl Writer {
    /// Creates a writer. Use a new one for each transaction. Fails if the input does not fit the
    /// settings.
    pub fn new(settings: &Settings, input: &Input) -> Result<Self, Error> {
        let stems = match settings.prefix.fixed() {
            Some(stem) => Stems::Fixed(stem),
            None => Stems::Routed(Box::new(settings.router(input)?)),
        };
        let encoding = settings.encoding(input)?;
        let roll_bytes = settings.roll_bytes;
        Ok(Self {
            stems,
            encoding,
            #[cfg(feature = "parquet")]
            follower: super::parquet::Follower::new(settings, input).map(Box::new),
            roll_bytes,
            series: ByStem::default(),
            totals: Totals::default(),
            records: 0,
        })
    }

    /// Buffers a batch, and returns the records that no file can hold. `now_ms` is used as the time
    /// of records without a timestamp. A buffer becomes a piece at 1 MiB of text, or at a full
    /// Parquet row group.
    pub fn write(&mut self, batch: Batch<'_>, now_ms: i64) -> Result<Vec<Rejection>, Error> {
        #[cfg(feature = "parquet")]
        if let Some(mut follower) = self.follower.take() {
            let rejections = self.follow(&mut follower, batch, now_ms);
            self.follower = Some(follower);
            return rejections;
        }
        self.add(batch, now_ms)
    }

    #[cfg(feature = "parquet")]
    fn follow(
        &mut self,
        follower: &mut super::parquet::Follower,
        batch: Batch<'_>,
        now_ms: i64,
    ) -> Result<Vec<Rejection>, Error> {
        // Null records have no schema.
        if batch.absent.len() == batch.count as usize {
            return Ok((0..batch.count)
                .map(|index| Rejection {
                    index,
                    reason: "the record is null".into(),
                })
                .collect());
        }
        if let (Some(input), Stems::Routed(router)) =
            (follower.next_input().cloned(), &mut self.stems)
        {
            **router = follower.settings.router(&input)?;
        }
        follower.pass(batch, |batch, next| {
            if let Some(encoder) = next {
                self.end_all()?;
                self.encoding = Box::new(encoder);
            }
            self.add(batch, now_ms)
        })
    }

    fn add(&mut self, batch: Batch<'_>, now_ms: i64) -> Result<Vec<Rejection>, Error> {
        let (stems, all, mut shared) = self.parts();
        let encoding = shared.encoding;
        let rejections = match stems {
            Stems::Fixed(stem) => {
                let series = all.get_or_add(stem)?;
                encoding.all_records(batch, &mut |parts| series.append(stem, parts, &mut shared))?
            }
            Stems::Routed(router) => encoding.each_record(batch, &mut |index, seen, parts| {
                append(
                    all,
                    router.stem_of(seen, batch.timestamp_ms(index).unwrap_or(now_ms)),
                    parts,
                    &mut shared,
                )
            })?,
            #[cfg(feature = "parquet")]
            Stems::Partitioned(partitioner) => {
                encoding.each_record(batch, &mut |_, seen, parts| {
                    append(
                        all,
                        partitioner.stem(
                            seen.row
                                .ok_or_else(|| crate::error::broken("a record has no row"))?,
                        ),
                        parts,
                        &mut shared,
                    )
                })?
            }
        };
        for stem in std::mem::take(&mut shared.totals.due) {
            all.get_mut(&stem)
                .map_or(Ok(()), |series| series.flush_if_due(&stem, &mut shared))?;
        }
        self.records += batch.taken(&rejections);
        Ok(rejections)
    }

    /// Frees memory. If the writer holds more than `limit_bytes`, its largest buffers become pieces
    /// until it holds at most half of the limit. Their files stay open, unless the footer of a
    /// Parquet file needs too much of the memory.
    pub fn shrink(&mut self, limit_bytes: usize) -> Result<(), Error> {
        if self.held_bytes() <= limit_bytes {
            return Ok(());
        }
        let (_, all, mut shared) = self.parts();
        let mut largest: Vec<_> = all
            .iter_mut()
            .map(|(stem, series)| (series.held_bytes(), stem, series))
            .collect();
        largest.sort_by_key(|(held_bytes, ..)| Reverse(*held_bytes));
        for (held_bytes, stem, series) in largest {
            if shared.totals.held_bytes <= limit_bytes / 2 {
                break;
            }
            series.flush(stem, false, &mut shared)?;
            if series.held_bytes() > held_bytes / 2 {
                series.flush(stem, true, &mut shared)?;
            }
        }
        Ok(())
    }

    /// Ends the open file of this stem, if it has one. A later record begins the next file.
    pub fn end(&mut self, stem: &str) -> Result<(), Error> {
        let (_, all, mut shared) = self.parts();
        all.get_mut(stem)
            .map_or(Ok(()), |series| series.flush(stem, true, &mut shared))
    }

    /// Ends all open files. A writer that has received no records produces no file.
    pub fn end_all(&mut self) -> Result<(), Error> {
        let (_, all, mut shared) = self.parts();
        all.iter_mut()
            .try_for_each(|(stem, series)| series.flush(stem, true, &mut shared))
    }

    /// Removes and returns the pieces that have become ready since the last call.
    pub fn take_pieces(&mut self) -> Vec<Piece> {
        std::mem::take(&mut self.totals.pieces)
    }

    /// Returns the number of records that were written, and not rejected.
    pub fn records(&self) -> u64 {
        self.records
    }

    /// Returns the number of files begun so far. A file counts from its first record, even before
    /// its first piece.
    pub fn files(&self) -> usize {
        self.totals.begun_files
    }

    /// Returns the number of files that have begun and not yet ended.
    pub fn open_count(&self) -> usize {
        self.totals.begun_files - self.totals.ended_files
    }

    /// Iterates over the stem of each open file, and the bytes of memory that the writer holds for
    /// it.
    pub fn open_files(&self) -> impl Iterator<Item = (&str, usize)> {
        self.series
            .iter()
            .filter(|(_, series)| series.is_open())
            .map(|(stem, series)| (stem.as_str(), series.held_bytes()))
    }

    /// Returns the bytes of memory that all open files hold, not counting the pieces that are
    /// ready.
    pub fn held_bytes(&self) -> usize {
        self.totals.held_bytes
    }

    fn parts(&mut self) -> (&mut Stems, &mut ByStem, Shared<'_>) {
        let size = self.encoding.chunk_size();
        let due_bytes = self.roll_bytes.map_or(size.due_bytes, |limit| {
            limit.min(size.due_bytes as u64) as usize
        });
        let size = ChunkSize { due_bytes, ..size };
        (
            &mut self.stems,
            &mut self.series,
            Shared {
                encoding: &*self.encoding,
                size,
                roll_bytes: self.roll_bytes,
                totals: &mut self.totals,
            },
        )
    }
}

/// Returns the reason if the record has no stem.
fn append(
    all: &mut ByStem,
    stem: Result<&str, String>,
    parts: Parts<'_>,
    shared: &mut Shared<'_>,
) -> Result<Option<String>, Error> {
    match stem {
        Ok(stem) => all
            .get_or_add(stem)?
            .append(stem, parts, shared)
            .map(|()| None),
        Err(reason) => Ok(Some(reason)),
    }
}
