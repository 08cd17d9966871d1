//! Opens and reads one split of an object.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use weir_protocol::{Position, SplitId};
use weir_records::source::{
    BatchLimits, MAX_BATCH_BYTES, MAX_BATCH_RECORDS, MAX_RECORD_BYTES, Read, SourceError,
    SplitReader,
};

use super::context::ReaderContext;
use super::fields::PathFields;
use super::position::{ObjectPosition, ObjectSplit, PositionSummary};
use crate::codes;
use crate::common::config::FileFormat;
use crate::common::errors::failed;
use crate::parquet::reader::ParquetReader;
use crate::store::{ObjectEntry, StoredObject};
use crate::tasks::{blocking, lock};
use crate::text::blocks::BlockReader;
use crate::text::checksum;
use crate::text::contents::Compression;
use crate::text::encodings::is_about_encoding;
use crate::text::header::{self, FirstRow};
use crate::text::marks::MarkHashes;
use crate::text::progress::ReadProgress;
use crate::text::reader::{FileReader, OpenFile};
use crate::text::resume::PartLayout;

impl ReaderContext {
    /// The first row of the first object that has one. This call blocks.
    pub(super) fn first_header(
        &self,
        listing: &[ObjectEntry],
    ) -> Result<Option<FirstRow>, SourceError> {
        let config = &self.settings.config;
        for stored in listing.iter().map(|entry| StoredObject {
            store: self.store.clone(),
            entry: entry.clone(),
        }) {
            match stored
                .peek()
                .and_then(|contents| header::first(&contents, stored.name(), config, false))
            {
                Ok(Some(found)) => {
                    if let Some(warning) = header::other_separator(&found.names, config) {
                        self.warn_once(format!("{}: {warning}", stored.entry.name));
                    }
                    self.settings
                        .findings
                        .set_separator(found.dialect.separator);
                    let columns = header::columns(&found.names, config, stored.name())?;
                    return Ok(Some((found.names, columns)));
                }
                // An object that is archived, deleted or in an earlier encoding may have been
                // delivered long ago. If it was not, its reader reports the error.
                Err(error)
                    if ([codes::ARCHIVED, codes::OBJECT_GONE].contains(&error.code)
                        || is_about_encoding(&error))
                        && listing.last() != Some(&stored.entry) => {}
                Ok(None) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// Opens a split at `position`. At the beginning of a grown object's split, this reads past the
    /// records that were delivered before.
    pub(super) async fn open(
        &self,
        object_split: ObjectSplit,
        mut position: ObjectPosition,
    ) -> Result<ObjectReader, SourceError> {
        if object_split.after > 0 && position.text.is_none() && !position.done {
            let mut reader = self.open_at(object_split, position).await?;
            reader.advance_to(object_split.after).await?;
            position = ObjectPosition {
                record: 0,
                ..reader.position
            };
        }
        self.open_at(object_split, position).await
    }

    async fn open_at(
        &self,
        object_split: ObjectSplit,
        position: ObjectPosition,
    ) -> Result<ObjectReader, SourceError> {
        let is_parquet = self.settings.config.format == FileFormat::Parquet;
        let is_binary =
            is_parquet || Compression::by_name(position.object.as_ref()) != Compression::None;
        if position.size == 0 && is_binary {
            self.warn_once(format!(
                "{} has no bytes, so Weir reads no records from it",
                position.object
            ));
        }
        let context = self.clone();
        let split = object_split.id()?;
        let from = position.clone();
        let records = if position.done || position.size == 0 {
            None
        } else {
            Some(blocking(move || context.records(object_split, split, &from)).await?)
        };
        Ok(ObjectReader {
            records,
            fields: PathFields::of(self, &position.object),
            position,
        })
    }

    fn records(
        &self,
        object_split: ObjectSplit,
        split: SplitId,
        from: &ObjectPosition,
    ) -> Result<RecordReader, SourceError> {
        let stored = StoredObject {
            store: self.store.clone(),
            entry: from.entry(),
        };
        let config = &self.settings.config;
        if config.format == FileFormat::Parquet {
            let has_schema = self.has_schemas.load(Ordering::Relaxed);
            let reader = ParquetReader::open(
                stored,
                split,
                object_split.bytes(from.size),
                from.record,
                config.max_record(),
                has_schema,
            )?;
            for warning in reader.warnings() {
                self.warn_once(warning.clone());
            }
            return Ok(RecordReader::Parquet(reader));
        }
        let position = from.in_text();
        let warnings = Box::new(ObjectProgress {
            split,
            warned: self.warned.clone(),
            is_replay: self.is_replay,
        });
        let offset = position.cursor.offset;
        let contents = if offset == 0 {
            stored.contents()?
        } else {
            stored.peek()?
        };
        let layout = PartLayout::at(
            &self.settings,
            &contents,
            offset,
            offset == 0,
            stored.name(),
        )?;
        let file = OpenFile {
            blocks: BlockReader::at(&contents, offset)
                .map_err(|error| failed(stored.name(), &error))?,
            marks: MarkHashes::default(),
            layout,
        };
        Ok(RecordReader::Text(Box::new(FileReader::new(
            self.settings.clone(),
            warnings,
            position,
            Some(file),
        ))))
    }

    /// Reads the new content `entry` up to each of the decided positions, and returns the matching
    /// positions in that content. Returns `None` if its records differ from the delivered ones.
    pub(super) async fn find_in_new_content(
        &self,
        entry: &ObjectEntry,
        summaries: &[(ObjectSplit, PositionSummary)],
    ) -> Result<Option<Vec<(ObjectSplit, ObjectPosition)>>, SourceError> {
        let mut positions = Vec::new();
        for (object_split, summary) in summaries {
            let mut reader = self
                .replaying()
                .open(*object_split, ObjectPosition::default().within(entry))
                .await?;
            reader.advance_to(summary.record).await?;
            if summary.done {
                // A finished split must have no further record.
                reader.advance_to(summary.record + 1).await?;
            }
            if (reader.position.record, reader.position.sum) != (summary.record, summary.sum) {
                return Ok(None);
            }
            positions.push((*object_split, reader.position));
        }
        Ok(Some(positions))
    }
}

struct ObjectProgress {
    is_replay: bool,
    split: SplitId,
    warned: Arc<Mutex<BTreeSet<String>>>,
}

impl ReadProgress for ObjectProgress {
    fn is_replay(&self) -> bool {
        self.is_replay
    }

    fn split(&self) -> &SplitId {
        &self.split
    }

    fn first_time(&self, key: String) -> bool {
        lock(&self.warned).insert(key)
    }
}

enum RecordReader {
    Text(Box<FileReader>),
    Parquet(ParquetReader),
}

pub(super) struct ObjectReader {
    /// The reader of the object's records, or `None` once the split has ended.
    records: Option<RecordReader>,
    fields: Option<PathFields>,
    position: ObjectPosition,
}

impl ObjectReader {
    /// Discards the records before the one with the number `record`, or all if there are fewer.
    async fn advance_to(&mut self, record: u64) -> Result<(), SourceError> {
        while !self.position.done && self.position.record < record {
            let records = (record - self.position.record).min(MAX_BATCH_RECORDS.into()) as u32;
            self.read_plain(&BatchLimits {
                bytes: MAX_BATCH_BYTES,
                record_bytes: MAX_RECORD_BYTES,
                records,
                ends: false,
            })
            .await?;
        }
        Ok(())
    }

    /// Reads the next batch and advances the position, without adding the fields of `metadata`.
    async fn read_plain(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        let read = match &mut self.records {
            Some(RecordReader::Text(reader)) => reader
                .read(limits)
                .await
                .inspect(|_| self.position.set_cursor(reader.cursor()))?,
            Some(RecordReader::Parquet(reader)) => reader.read(*limits).await?,
            None => Read::End,
        };
        match &read {
            Read::Batch(batch) => self.pass(batch.count, &batch.bytes),
            // The kept bytes of an oversized record depend on the batch limits, so the checksum
            // leaves them out.
            Read::Undecodable(bad) => self.pass(1, if bad.is_cut { &[] } else { &bad.bytes }),
            Read::Skipped | Read::Idle => {}
            Read::End => {
                self.records = None;
                self.position.text = None;
                self.position.done = true;
            }
        }
        Ok(read)
    }

    fn pass(&mut self, records: u32, bytes: &[u8]) {
        self.position.record += u64::from(records);
        self.position.sum = checksum::add(self.position.sum, bytes);
    }
}

#[async_trait]
impl SplitReader for ObjectReader {
    async fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        let limits = match &self.fields {
            Some(fields) => fields.leave_room(limits),
            None => *limits,
        };
        let read = self.read_plain(&limits).await?;
        Ok(match &mut self.fields {
            Some(fields) => fields.add(read),
            None => read,
        })
    }

    fn position(&self) -> Position {
        self.position.encode()
    }

    fn next_record(&self) -> u64 {
        self.position.record
    }

    fn is_costly_to_reopen(&self) -> bool {
        true
    }
}
