//! An open transaction. It passes the SDK's pieces of files on to their uploads, within `buffer_bytes`.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use weir_sdk::error::{Sign, broken, refused};
use weir_sdk::files::{self, Writer};
use weir_sdk::{Batch, Error, Prepared, Rejection};

use crate::bucket::Bucket;
use crate::limits::Limits;
use crate::link::Platform;
use crate::uploads::Uploads;

pub(crate) struct Open<P: Platform> {
    writer: Writer,
    uploads: Uploads<P>,
    /// The upload of each stem whose open file has given bytes.
    current: BTreeMap<String, usize>,
    extension: String,
    limits: Limits,
}

impl<P: Platform> Open<P> {
    pub(crate) fn new(writer: Writer, uploads: Uploads<P>, extension: String, limits: Limits) -> Self {
        Self { writer, uploads, current: BTreeMap::new(), extension, limits }
    }

    pub(crate) fn invoke(&mut self, bucket: &Bucket<P>, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
        let now_ms = bucket.link.platform.wall_clock().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as i64);
        let rejections = self.writer.write(batch, now_ms)?;
        if self.writer.files() > self.limits.files {
            return Err(refused(format!(
                "a transaction would have more than {} files; make epochs shorter with `checkpoint.records`, use fewer folders in \
                 `prefix`, or raise `buffer_bytes` and `roll_bytes`",
                self.limits.files
            ))
            .with_sign(Sign::EpochTooLarge));
        }
        self.take_pieces()?;
        if self.held_bytes() > self.limits.buffer_bytes {
            self.free_half()?;
        }
        self.uploads.send(bucket, self.limits.buffer_bytes.saturating_sub(self.held_bytes()))?;
        Ok(rejections)
    }

    pub(crate) fn precommit(mut self, bucket: &Bucket<P>) -> Result<Prepared, Error> {
        self.writer.end_all()?;
        self.take_pieces()?;
        let handle = serde_json::to_vec(&self.uploads.precommit(bucket)?).map_err(broken)?;
        Ok(Prepared { handle, records: self.writer.records().try_into().ok() })
    }

    /// The memory that only the end of a file can free.
    fn held_bytes(&self) -> usize {
        self.writer.held_bytes() + self.uploads.tails_bytes()
    }

    /// A store takes no short part before the last. So if packing the largest buffers is not enough,
    /// the largest files end.
    fn free_half(&mut self) -> Result<(), Error> {
        let half = self.limits.buffer_bytes / 2;
        self.writer.shrink(half)?;
        self.take_pieces()?;
        let tail_bytes = |stem: &str| self.current.get(stem).map_or(0, |index| self.uploads.tail_bytes(*index));
        let mut largest: Vec<_> = self.writer.open_files().map(|(stem, bytes)| (bytes + tail_bytes(stem), stem.to_owned())).collect();
        largest.sort_by_key(|(bytes, _)| Reverse(*bytes));
        for (_, stem) in largest {
            if self.held_bytes() <= half {
                break;
            }
            self.writer.end(&stem)?;
            self.take_pieces()?;
        }
        Ok(())
    }

    fn take_pieces(&mut self) -> Result<(), Error> {
        for piece in self.writer.take_pieces() {
            let index = match self.current.remove(&piece.stem) {
                Some(index) => index,
                None => self.uploads.add(files::name(&piece.stem, self.uploads.label(), Some(piece.number), &self.extension)),
            };
            self.uploads.append(index, &piece.bytes)?;
            if piece.is_last {
                self.uploads.end(index)?;
            } else {
                self.current.insert(piece.stem, index);
            }
        }
        Ok(())
    }
}
