//! What a [`Writer`](super::Writer) needs from a format of files, and the formats that are text.

use super::lines::{self, Separator};
use super::{Compression, Settings};
use crate::error::broken;
use crate::{Batch, Error, Format, Input, Rejection, Role};

/// The bytes that a record adds to its buffer, in two parts.
pub(super) type Parts<'a> = [&'a [u8]; 2];
/// A record, and what its encoding has read of it.
#[derive(Default)]
pub(super) struct Seen<'a> {
    pub(super) record: &'a [u8],
    pub(super) inputs: Option<&'a super::router::Inputs>,
    #[cfg(feature = "parquet")]
    pub(super) row: Option<super::parquet::Row<'a>>,
}

/// Gets a record's index, the record and its parts. It may return a reason to reject the record.
pub(super) type Take<'a> =
    dyn FnMut(u32, &Seen<'_>, Parts<'_>) -> Result<Option<String>, Error> + 'a;

/// When a buffer becomes a chunk of its file.
#[derive(Clone, Copy)]
pub(super) struct ChunkSize {
    /// After a batch, if it has this many bytes.
    pub(super) due_bytes: usize,
    /// At once, if it has this many bytes or records.
    pub(super) most_bytes: usize,
    pub(super) most_records: usize,
}

/// A format of files. Records collect in a buffer, and leave it as a *chunk*.
pub(super) trait Encoding: Send {
    fn chunk_size(&self) -> ChunkSize;

    /// Calls `take` for each record that a file can hold, and returns the others.
    fn each_record(&self, batch: Batch<'_>, take: &mut Take<'_>) -> Result<Vec<Rejection>, Error>;

    /// The same, if all records go into one buffer.
    fn all_records(
        &self,
        batch: Batch<'_>,
        out: &mut dyn FnMut(Parts<'_>) -> Result<(), Error>,
    ) -> Result<Vec<Rejection>, Error> {
        self.each_record(batch, &mut |_, _, parts| out(parts).map(|()| None))
    }

    fn begin_file(&self) -> Result<Box<dyn File>, Error>;

    /// Logs likely mistakes in the config, when an instance opens.
    fn warn(&self, _: &Input, _: Role) {}
}

/// A file that has begun. Each method returns the file's next bytes.
pub(super) trait File: Send {
    fn chunk(&mut self, buffer: Vec<u8>) -> Result<Vec<u8>, Error>;

    fn end(&mut self) -> Result<Vec<u8>, Error> {
        Ok(Vec::new())
    }

    /// After its end, if it belongs to a table.
    #[cfg(feature = "parquet")]
    fn summary(&mut self) -> Option<super::parquet::Summary> {
        None
    }

    /// The memory that it needs until its end.
    fn held_bytes(&self) -> usize {
        0
    }
}

/// Records as they are, with a header and compression.
#[derive(Clone)]
pub(super) struct Text {
    format: Format,
    separator: Separator,
    compression: Compression,
    /// Already compressed. A file's copy is empty after its first chunk.
    header: Vec<u8>,
}

impl Text {
    pub(super) fn new(settings: &Settings, input: &Input) -> Result<Self, Error> {
        let Settings {
            separator,
            compression,
            ..
        } = *settings;
        Ok(Self {
            format: input.format,
            separator,
            compression,
            header: pack(compression, settings.header_line(input))?,
        })
    }
}

impl Encoding for Text {
    fn chunk_size(&self) -> ChunkSize {
        ChunkSize {
            due_bytes: 1 << 20,
            most_bytes: usize::MAX,
            most_records: usize::MAX,
        }
    }

    fn each_record(&self, batch: Batch<'_>, take: &mut Take<'_>) -> Result<Vec<Rejection>, Error> {
        lines::each_record(
            batch,
            self.format,
            self.separator,
            |index, record, ending| {
                take(
                    index,
                    &Seen {
                        record,
                        ..Seen::default()
                    },
                    [record, ending],
                )
            },
        )
    }

    fn all_records(
        &self,
        batch: Batch<'_>,
        out: &mut dyn FnMut(Parts<'_>) -> Result<(), Error>,
    ) -> Result<Vec<Rejection>, Error> {
        lines::write(batch, self.format, self.separator, |bytes| {
            out([bytes, &[]])
        })
    }

    fn begin_file(&self) -> Result<Box<dyn File>, Error> {
        Ok(Box::new(self.clone()))
    }
}

impl File for Text {
    fn chunk(&mut self, buffer: Vec<u8>) -> Result<Vec<u8>, Error> {
        let header = std::mem::take(&mut self.header);
        let chunk = pack(self.compression, buffer)?;
        Ok(if header.is_empty() {
            chunk
        } else {
            [header, chunk].concat()
        })
    }
}

fn pack(compression: Compression, bytes: Vec<u8>) -> Result<Vec<u8>, Error> {
    compression
        .apply(bytes)
        .map_err(|error| broken(format!("cannot compress the records: {error}")))
}
