//! A transaction with a template, compression, Parquet or `roll_interval`.
//!
//! It writes into a hidden folder of its own, the *stage*. The SDK's writer turns the records of
//! each stem into compressed *chunks*. These go into the future visible files, or with
//! `roll_interval` into one segment.

pub(crate) mod files;
pub(crate) mod handle;
pub(crate) mod history;
pub(crate) mod manifest;
pub(crate) mod segment;
pub(crate) mod settle;

use weir_sdk::files::{Piece, Settings, Writer};
use weir_sdk::{Batch, Input, Rejection};

use crate::config::Config;
use crate::error::{During, Error};
use crate::folder::{Cause, Folder, steps};
use crate::marker::FolderId;
use crate::name::Label;
use files::{Files, Layout};
use handle::StagedHandle;

/// The most files of a transaction.
pub const FILES: u32 = 50_000;
/// If the buffers together hold more after a batch, the larger ones are written.
const BUFFERS_BYTES: usize = 16 << 20;
/// The same for Parquet, where a small chunk is a small row group, which slows readers down.
const PARQUET_BUFFERS_BYTES: usize = 64 << 20;

pub(crate) struct Staged<F: Folder> {
    label: Label,
    folder_id: FolderId,
    layout: Layout,
    writer: Writer,
    buffers_bytes: usize,
    output: Output<F>,
    /// The number of stems that have a chunk.
    stems: u64,
}

enum Output<F: Folder> {
    Files(Files<F>),
    Segment {
        writer: segment::Writer<F>,
        interval_ms: u32,
    },
}

impl<F: Folder> Staged<F> {
    /// Claims the label by making its stage.
    pub(crate) fn begin(
        folder: &F,
        label: Label,
        folder_id: FolderId,
        config: &Config,
        input: &Input,
    ) -> Result<Self, Error> {
        let Settings {
            compression,
            roll_bytes,
            ..
        } = config.files;
        let mut settings = config.files.clone();
        let mut header = Vec::new();
        if config.roll_interval_ms.is_some() {
            // The roll decides where files begin, and puts the header there.
            header = compression
                .apply(settings.header_line(input))
                .map_err(Error::encode)?;
            settings.header = false;
        }
        let writer = Writer::new(&settings, input)?;
        let layout = Layout {
            extension: settings.extension(input.format),
            compression,
            header,
            roll_bytes,
        };
        let stage = label.stage();
        match folder.make_folder(&stage) {
            Err(fault) if fault.cause == Cause::Exists => {
                return Err(Error::Taken { label, name: stage });
            }
            made => made.during(|| format!("create the folder {stage}"))?,
        }
        let output = match config.roll_interval_ms {
            Some(interval_ms) => Output::Segment {
                writer: segment::Writer::create(folder, &stage, &layout)?,
                interval_ms,
            },
            None => Output::Files(Files::new(manifest::of_stage(&stage))),
        };
        let buffers_bytes = if settings.is_parquet() {
            PARQUET_BUFFERS_BYTES
        } else {
            BUFFERS_BYTES
        };
        Ok(Self {
            label,
            folder_id,
            layout,
            writer,
            buffers_bytes,
            output,
            stems: 0,
        })
    }

    /// Takes a batch. `now_ms` is the time of records that have none.
    pub(crate) fn invoke(
        &mut self,
        folder: &F,
        batch: Batch<'_>,
        now_ms: i64,
    ) -> Result<Vec<Rejection>, Error> {
        let rejections = self.writer.write(batch, now_ms)?;
        check_files(self.writer.open_count() as u64)?;
        self.writer.shrink(self.buffers_bytes)?;
        self.store(folder)?;
        Ok(rejections)
    }

    /// Makes the stage durable. Returns the handle and the number of records.
    pub(crate) fn precommit(mut self, folder: &F) -> Result<(Vec<u8>, u64), Error> {
        self.writer.end_all()?;
        self.store(folder)?;
        let (bytes, interval_ms) = match self.output {
            Output::Files(files) => (files.finish(folder, Vec::new())?, None),
            Output::Segment {
                writer,
                interval_ms,
            } => (writer.finish(folder)?, Some(interval_ms)),
        };
        steps::sync(folder, steps::ROOT)?;
        let handle = StagedHandle::encode(&self.label, &self.folder_id, bytes, interval_ms)?;
        Ok((handle, self.writer.records()))
    }

    /// Writes the chunks that are ready.
    fn store(&mut self, folder: &F) -> Result<(), Error> {
        for Piece {
            stem,
            number,
            bytes,
            is_first,
            ..
        } in self
            .writer
            .take_pieces()
            .into_iter()
            .filter(|piece| !piece.bytes.is_empty())
        {
            self.stems += u64::from(is_first && number == 0);
            match &mut self.output {
                Output::Files(files) => {
                    check_files(self.writer.files() as u64)?;
                    files.put(folder, &self.label, &self.layout, &stem, &bytes, is_first)?;
                }
                Output::Segment { writer, .. } => {
                    writer.append(&stem, &bytes)?;
                    check_files(writer.most_files(self.stems, &self.layout))?;
                }
            }
        }
        Ok(())
    }
}

fn check_files(count: u64) -> Result<(), Error> {
    if count > FILES.into() {
        Err(Error::TooManyFiles { limit: FILES })
    } else {
        Ok(())
    }
}
