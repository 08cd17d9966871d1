//! Turns the batches of one transaction into the bytes of its files.

#[cfg(feature = "parquet")]
pub mod table;

use std::cmp::Reverse;

use super::encoding::{ChunkSize, Encoding, Parts};
use super::series::{ByStem, Shared, Totals};
use super::{Router, Settings};
use crate::{Batch, Error, Input, Rejection};

/// The next bytes of a file. The pieces of a file come in order, and a stem has one open file at a
/// time.
#[derive(Debug, PartialEq, Eq)]
pub struct Piece {
    /// The filled prefix. With the number, it names the file.
    pub stem: String,
    /// Counts the files of this stem, from 0.
    pub number: u32,
    /// With header and compression. Only a last piece that is not also the first can be empty.
    pub bytes: Vec<u8>,
    /// Whether it begins its file.
    pub is_first: bool,
    /// Whether it ends its file.
    pub is_last: bool,
}

/// Sorts records into one buffer for each stem, and turns full buffers into [`Piece`]s. It does no
/// I/O. After each call that changes it, store the result of [`Writer::take_pieces`]. After an
/// error, drop it.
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
    /// Make one for each transaction. Fails if the input does not fit the settings.
    pub fn new(settings: &Settings, input: &Input) -> Result<Self, Error> {
        let stems = match settings.prefix.fixed() {
            Some(stem) => Stems::Fixed(stem),
            None => Stems::Routed(Box::new(settings.router(input)?)),
        };
        let (encoding, roll_bytes) = (settings.encoding(input)?, settings.roll_bytes);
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

    /// Takes a batch, and returns the records that no file can hold. `now_ms` is the time of
    /// records that have none. A buffer becomes a piece at 1 MiB of text, or with a whole row group
    /// of Parquet.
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

    /// If the writer holds more than `limit_bytes`, the largest buffers become pieces until half of
    /// that is free. Their files stay open, unless the index of a Parquet file needs too much of
    /// the memory.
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

    /// Ends all open files. Without records, there is no file.
    pub fn end_all(&mut self) -> Result<(), Error> {
        let (_, all, mut shared) = self.parts();
        all.iter_mut()
            .try_for_each(|(stem, series)| series.flush(stem, true, &mut shared))
    }

    /// The pieces that were made since the last call.
    pub fn take_pieces(&mut self) -> Vec<Piece> {
        std::mem::take(&mut self.totals.pieces)
    }

    /// The number of records that were not rejected.
    pub fn records(&self) -> u64 {
        self.records
    }

    /// The number of files so far. A file counts from its first record, before its first piece.
    pub fn files(&self) -> usize {
        self.totals.begun_files
    }

    /// How many of these have not ended.
    pub fn open_count(&self) -> usize {
        self.totals.begun_files - self.totals.ended_files
    }

    /// The stem of each open file, and the memory that the writer holds for it.
    pub fn open_files(&self) -> impl Iterator<Item = (&str, usize)> {
        self.series
            .iter()
            .filter(|(_, series)| series.is_open())
            .map(|(stem, series)| (stem.as_str(), series.held_bytes()))
    }

    /// The memory of all open files, without the pieces that are ready.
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
