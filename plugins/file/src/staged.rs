//! A transaction with a template, compression or `roll_interval`.
//!
//! It writes into a hidden folder of its own, the *stage*. Records collect in one buffer for each
//! stem, and leave it as a compressed *chunk*. Chunks go into the future visible files, or with
//! `roll_interval` into one segment.

pub(crate) mod files;
pub(crate) mod handle;
pub(crate) mod history;
pub(crate) mod manifest;
pub(crate) mod segment;
pub(crate) mod settle;

use std::collections::BTreeMap;

use crate::config::{Config, Naming};
use crate::error::{During, Error};
use crate::folder::{Cause, Folder, steps};
use crate::marker::FolderId;
use crate::name::{Label, Prefix};
use files::{Files, Layout};
use handle::StagedHandle;
use weir_sdk::files::Router;
use weir_sdk::files::lines::{self, Separator};
use weir_sdk::{Batch, Format, Rejection};

/// The most files of a transaction.
pub const FILES: u32 = 50_000;
/// A buffer of about this size is written.
const CHUNK_BYTES: u64 = 1 << 20;
/// If the buffers together hold more after a batch, the larger ones are written.
const BUFFERS_BYTES: usize = 16 << 20;

pub(crate) struct Staged<F: Folder> {
    label: Label,
    folder_id: FolderId,
    stems: Stems,
    layout: Layout,
    buffers: BTreeMap<String, Vec<u8>>,
    /// The bytes taken since the last look at all buffers.
    unseen_bytes: usize,
    output: Output<F>,
    records: u64,
}

enum Stems {
    Fixed(Prefix),
    Routed(Box<Router>),
}

enum Output<F: Folder> {
    Files(Files<F>),
    Segment { writer: segment::Writer<F>, interval_ms: u32 },
}

impl<F: Folder> Staged<F> {
    /// Claims the label by making its stage.
    pub(crate) fn begin(
        folder: &F,
        label: Label,
        folder_id: FolderId,
        config: &Config,
        format: Format,
        columns: &[String],
    ) -> Result<Self, Error> {
        let stems = match &config.prefix {
            Naming::Fixed(prefix) => Stems::Fixed(prefix.clone()),
            Naming::Template(template) => Stems::Routed(Box::new(config.router(template, format, columns)?)),
        };
        let compression = config.compression;
        let layout = Layout {
            extension: compression.extend(config.extension_for(format).as_str()),
            compression,
            header: compression.apply(config.header_for(format, columns)).map_err(not_packed)?,
            roll_bytes: config.roll_bytes,
        };
        let stage = label.stage();
        match folder.make_folder(&stage) {
            Err(fault) if fault.cause == Cause::Exists => return Err(Error::Taken { label, name: stage }),
            made => made.during(|| format!("create the folder {stage}"))?,
        }
        let output = match config.roll_interval_ms {
            Some(interval_ms) => Output::Segment { writer: segment::Writer::create(folder, &stage, &layout)?, interval_ms },
            None => Output::Files(Files::new(manifest::of_stage(&stage))),
        };
        Ok(Self { label, folder_id, stems, layout, buffers: BTreeMap::new(), unseen_bytes: 0, output, records: 0 })
    }

    /// Takes a batch. `now_ms` is the time of records that have none.
    pub(crate) fn invoke(
        &mut self,
        folder: &F,
        batch: Batch<'_>,
        format: Format,
        separator: Separator,
        now_ms: i64,
    ) -> Result<Vec<Rejection>, Error> {
        let rejections = match &mut self.stems {
            Stems::Fixed(prefix) => {
                let buffer = self.buffers.entry(prefix.as_str().to_owned()).or_default();
                lines::write::<Error>(batch, format, separator, |bytes| {
                    buffer.extend_from_slice(bytes);
                    Ok(())
                })?
            }
            Stems::Routed(router) => lines::each_record::<Error>(batch, format, separator, |index, record, ending| {
                let stem = match router.stem(record, batch.timestamp_ms(index).unwrap_or(now_ms)) {
                    Ok(stem) => stem,
                    Err(reason) => return Ok(Some(reason)),
                };
                if let Some(buffer) = self.buffers.get_mut(stem) {
                    buffer.extend_from_slice(record);
                    buffer.extend_from_slice(ending);
                } else {
                    check_files(self.buffers.len() as u64 + 1)?;
                    self.buffers.insert(stem.to_owned(), [record, ending].concat());
                }
                Ok(None)
            })?,
        };
        self.records += u64::from(batch.count).saturating_sub(rejections.len() as u64);
        let chunk_bytes = self.layout.roll_bytes.unwrap_or(CHUNK_BYTES).min(CHUNK_BYTES) as usize;
        // A topic with gaps gives one record a batch, and there may be thousands of buffers.
        self.unseen_bytes += batch.bytes.len() + batch.count as usize;
        if self.unseen_bytes < chunk_bytes / 16 {
            return Ok(rejections);
        }
        self.unseen_bytes = 0;
        self.flush(folder, chunk_bytes)?;
        if self.buffers.values().map(Vec::len).sum::<usize>() > BUFFERS_BYTES {
            // The buffers that remain hold less than half of the limit.
            self.flush(folder, BUFFERS_BYTES / 2 / self.buffers.len())?;
        }
        Ok(rejections)
    }

    /// Makes the stage durable. Returns the handle and the number of records.
    pub(crate) fn precommit(mut self, folder: &F) -> Result<(Vec<u8>, u64), Error> {
        self.flush(folder, 1)?;
        let (bytes, interval_ms) = match self.output {
            Output::Files(files) => (files.finish(folder, Vec::new())?, None),
            Output::Segment { writer, interval_ms } => (writer.finish(folder)?, Some(interval_ms)),
        };
        steps::sync(folder, steps::ROOT)?;
        Ok((StagedHandle::new(&self.label, &self.folder_id, bytes, interval_ms).to_bytes()?, self.records))
    }

    /// Writes and frees each buffer that holds at least `least_bytes`.
    fn flush(&mut self, folder: &F, least_bytes: usize) -> Result<(), Error> {
        let stems = self.buffers.len() as u64;
        for (stem, buffer) in self.buffers.iter_mut().filter(|(_, buffer)| buffer.len() >= least_bytes) {
            let chunk = self.layout.compression.apply(std::mem::take(buffer)).map_err(not_packed)?;
            match &mut self.output {
                Output::Files(files) => {
                    files.append(folder, &self.label, &self.layout, stem, &chunk)?;
                    check_files(files.count())?;
                }
                Output::Segment { writer, .. } => {
                    writer.append(stem, &chunk)?;
                    check_files(writer.most_files(stems, &self.layout))?;
                }
            }
        }
        Ok(())
    }
}

fn not_packed(error: std::io::Error) -> Error {
    Error::Encode(error.to_string())
}

fn check_files(count: u64) -> Result<(), Error> {
    if count > FILES.into() { Err(Error::TooManyFiles { limit: FILES }) } else { Ok(()) }
}
