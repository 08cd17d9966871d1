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

use super::context::Opener;
use super::fields::Fields;
use super::position::{Mark, ObjectPlace, Part};
use crate::codes;
use crate::common::config::FileFormat;
use crate::parquet::reader::ParquetReader;
use crate::store::{Contents, Entry};
use crate::tasks::{blocking, lock};
use crate::text::progress::Progress;
use crate::text::reader::FileReader;
use crate::text::{checksum, header};

/// Its fields, and the column names for the sinks.
pub(super) type FirstRow = (Vec<String>, Vec<String>);

impl Opener {
    /// The first row of the first object that has one. This call blocks.
    pub(super) fn first_header(&self, listing: &[Entry]) -> Result<Option<FirstRow>, SourceError> {
        let config = &self.settings.config;
        for contents in listing.iter().map(|entry| Contents {
            store: self.store.clone(),
            entry: entry.clone(),
        }) {
            match contents
                .beginning()
                .and_then(|blocks| header::of(blocks, contents.name(), config, false))
            {
                Ok(Some(found)) => {
                    if let Some(doubt) = header::doubt(&found.names, config) {
                        self.warn_once(format!("{}: {doubt}", contents.entry.name));
                    }
                    let columns = header::columns(&found.names, config, contents.name())?;
                    return Ok(Some((found.names, columns)));
                }
                // It may have been delivered long ago. Otherwise its reader reports it.
                Err(error)
                    if [codes::ARCHIVED, codes::OBJECT_GONE].contains(&error.code)
                        && listing.last() != Some(&contents.entry) => {}
                Ok(None) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    pub(super) async fn open(
        &self,
        part: Part,
        place: ObjectPlace,
    ) -> Result<ObjectReader, SourceError> {
        let opener = self.clone();
        let split = part.id()?;
        let from = place.clone();
        let records = if place.done {
            None
        } else {
            Some(blocking(move || opener.records(part, split, &from)).await?)
        };
        Ok(ObjectReader {
            records,
            fields: Fields::of(self, &place.object),
            place,
        })
    }

    fn records(
        &self,
        part: Part,
        split: SplitId,
        from: &ObjectPlace,
    ) -> Result<Records, SourceError> {
        let contents = Contents {
            store: self.store.clone(),
            entry: from.entry(),
        };
        let config = &self.settings.config;
        if config.format == FileFormat::Parquet {
            let has_schema = self.has_schemas.load(Ordering::Relaxed);
            return Ok(Records::Parquet(ParquetReader::open(
                contents,
                split,
                part.bytes(from.size),
                from.record,
                config.max_record(),
                has_schema,
            )?));
        }
        let place = from.in_text();
        let warnings = Box::new(Warnings {
            split,
            warned: self.warned.clone(),
        });
        let blocks = contents.text_from(place.cursor.offset)?;
        Ok(Records::Text(Box::new(FileReader::of_stream(
            self.settings.clone(),
            warnings,
            place,
            blocks,
            || contents.beginning(),
        )?)))
    }

    /// The places behind the marked records in another content. `None` if that has other records
    /// there.
    pub(super) async fn find_again(
        &self,
        entry: &Entry,
        marks: &[(Part, Mark)],
    ) -> Result<Option<Vec<(Part, ObjectPlace)>>, SourceError> {
        let mut places = Vec::new();
        for (part, mark) in marks {
            let mut reader = self
                .open(*part, ObjectPlace::default().within(entry))
                .await?;
            while !reader.place.done && reader.place.record < mark.record + u64::from(mark.done) {
                let records =
                    (mark.record - reader.place.record).clamp(1, MAX_BATCH_RECORDS.into()) as u32;
                reader
                    .read_plain(&BatchLimits {
                        bytes: MAX_BATCH_BYTES,
                        record_bytes: MAX_RECORD_BYTES,
                        records,
                        ends: false,
                    })
                    .await?;
            }
            if (reader.place.record, reader.place.sum) != (mark.record, mark.sum) {
                return Ok(None);
            }
            places.push((*part, reader.place));
        }
        Ok(Some(places))
    }
}

struct Warnings {
    split: SplitId,
    warned: Arc<Mutex<BTreeSet<String>>>,
}

impl Progress for Warnings {
    fn split(&self) -> &SplitId {
        &self.split
    }

    fn first_time(&self, key: String) -> bool {
        lock(&self.warned).insert(key)
    }
}

enum Records {
    Text(Box<FileReader>),
    Parquet(ParquetReader),
}

pub(super) struct ObjectReader {
    /// `None` at the end.
    records: Option<Records>,
    fields: Option<Fields>,
    place: ObjectPlace,
}

impl ObjectReader {
    /// Without the fields of the path.
    async fn read_plain(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        let read = match &mut self.records {
            Some(Records::Text(reader)) => reader
                .read(limits)
                .await
                .inspect(|_| self.place.set_cursor(reader.cursor()))?,
            Some(Records::Parquet(reader)) => reader.read(*limits).await?,
            None => Read::End,
        };
        match &read {
            Read::Batch(batch) => self.pass(batch.count, &batch.bytes),
            // Its bytes depend on the limits, if it is too long.
            Read::Undecodable(bad) => self.pass(1, if bad.is_cut { &[] } else { &bad.bytes }),
            Read::Skipped | Read::Idle => {}
            Read::End => {
                self.records = None;
                self.place.text = None;
                self.place.done = true;
            }
        }
        Ok(read)
    }

    fn pass(&mut self, records: u32, bytes: &[u8]) {
        self.place.record += u64::from(records);
        self.place.sum = checksum::add(self.place.sum, bytes);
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
        self.place.encode()
    }

    fn next_record(&self) -> u64 {
        self.place.record
    }

    fn is_costly_to_reopen(&self) -> bool {
        true
    }
}
