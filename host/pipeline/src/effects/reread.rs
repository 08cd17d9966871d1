//! Re-reads records, to repair a lost handle or to find records that a
//! target refuses.

use std::sync::Arc;

use tokio::sync::RwLock;
use weir_protocol::Slice;
use weir_protocol::invariants::Event;
use weir_records::Batch;

use crate::base::slice::GrowingSlice;
use crate::base::stop::Stop;
use crate::effects::effect::Effects;
use weir_records::source::{
    BatchLimits, Read, Source, SourceError, SplitReader, Stage, Undecodable,
};

/// Reads slices of decided or filled epochs again.
#[derive(Clone)]
pub(crate) struct SliceReplayer {
    pub(crate) source: Arc<RwLock<Box<dyn Source>>>,
    pub(crate) limits: BatchLimits,
    pub(crate) effects: Effects,
}

/// A cursor over slices to re-read.
pub(crate) struct ReplayCursor<'a> {
    replay: &'a SliceReplayer,
    left: std::slice::Iter<'a, Slice>,
    under_way: Option<SliceReplay<'a>>,
}

pub(crate) enum Reread {
    Batch(Batch),
    Undecodable(Undecodable, Stage),
}

/// A slice whose records are being read.
struct SliceReplay<'a> {
    slice: &'a Slice,
    reader: Box<dyn SplitReader>,
    /// The slice as re-read so far.
    found: GrowingSlice,
}

impl ReplayCursor<'_> {
    /// The next batch in slice order, or `None` at the end. Each slice is compared with its first
    /// read (EO-8), and fails with [`Stop::range_gone`] or [`Stop::range_changed`]. Skips
    /// undecodable records, which no sink received.
    pub(crate) async fn next(&mut self) -> Result<Option<Batch>, Stop> {
        loop {
            match self.next_of_any().await? {
                Some(Reread::Batch(batch)) => return Ok(Some(batch)),
                Some(Reread::Undecodable(..)) => {}
                None => return Ok(None),
            }
        }
    }

    /// Like [`ReplayCursor::next`], but also returns the records that cannot be decoded.
    pub(crate) async fn next_of_any(&mut self) -> Result<Option<Reread>, Stop> {
        loop {
            let mut current = match self.under_way.take() {
                Some(current) => current,
                None => match self.left.next() {
                    Some(slice) => self.replay.open(slice).await?,
                    None => return Ok(None),
                },
            };
            if let Some(read) = self.replay.read(&mut current).await? {
                self.under_way = Some(current);
                return Ok(Some(read));
            }
            self.replay.compare(current).await?;
        }
    }
}

impl SliceReplayer {
    /// Returns a cursor over all records of these slices.
    pub(crate) fn again<'a>(&'a self, slices: &'a [Slice]) -> ReplayCursor<'a> {
        ReplayCursor {
            replay: self,
            left: slices.iter(),
            under_way: None,
        }
    }

    async fn open<'a>(&self, slice: &'a Slice) -> Result<SliceReplay<'a>, Stop> {
        let opened = self.source.read().await.replay(slice).await;
        let reader = match opened {
            Ok(reader) => reader,
            Err(error) => return Err(self.gone(slice, error).await),
        };
        let found = GrowingSlice::new(Slice {
            first: reader.next_record(),
            ..slice.clone()
        });
        Ok(SliceReplay {
            slice,
            reader,
            found,
        })
    }

    async fn read(
        &self,
        SliceReplay {
            slice,
            reader,
            found,
        }: &mut SliceReplay<'_>,
    ) -> Result<Option<Reread>, Stop> {
        while let left @ 1.. = slice.records.saturating_sub(found.slice.records) {
            // Rejected records may have to be removed from the batch, so it must say where each
            // record ends.
            let records = self
                .limits
                .records
                .min(u32::try_from(left).unwrap_or(u32::MAX));
            match reader
                .read(&BatchLimits {
                    records,
                    ends: true,
                    ..self.limits
                })
                .await
            {
                Ok(Read::Batch(batch)) => {
                    found.add(batch.first, batch.count.into(), &batch.bytes);
                    return Ok(Some(Reread::Batch(batch)));
                }
                Ok(Read::Undecodable(bad)) => {
                    found.add(bad.record, 1, &bad.bytes);
                    return Ok(Some(Reread::Undecodable(bad, reader.refusal_stage())));
                }
                // The final comparison of the slice shows whether the first read had this gap too.
                Ok(Read::Skipped) => {}
                Ok(Read::Idle | Read::End) => break,
                Err(error) => return Err(self.gone(slice, error).await),
            }
        }
        Ok(None)
    }

    /// Checks that the re-read slice equals the original.
    async fn compare(&self, current: SliceReplay<'_>) -> Result<(), Stop> {
        let slice = current.slice;
        let found = current.found.done();
        if found != *slice {
            let place = self
                .source
                .read()
                .await
                .describe(&slice.split, slice.from.as_ref());
            return Err(Stop::range_changed(slice, &found, &place));
        }
        Ok(self.effects.monitor.observe(&Event::Replay {
            decided: slice,
            found: &found,
        })?)
    }

    async fn gone(&self, slice: &Slice, error: SourceError) -> Stop {
        if error.retry {
            return Stop::from_source(&slice.split, error);
        }
        let place = self
            .source
            .read()
            .await
            .describe(&slice.split, slice.from.as_ref());
        Stop::range_gone(slice, &place, &error)
    }
}
