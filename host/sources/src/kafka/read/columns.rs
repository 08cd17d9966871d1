//! Collects Kafka records into the columns of a batch, and detects undecodable records.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use weir_formats::decode::changes::Rules;
use weir_kafka::batch::Record;
use weir_protocol::SplitId;
use weir_records::batch::UNKNOWN_TIMESTAMP;
use weir_records::schema::Schema;
use weir_records::source::{BatchLimits, MAX_UNDECODABLE_BYTES, SourceError, Undecodable};
use weir_records::{Batch, Column, Envelope, Framing, HeaderColumns};

use crate::codes;
use crate::kafka::decode::convert::{Converter, Refusal};
use crate::kafka::decode::halt::Halt;
use crate::kafka::decode::metadata::Origin;
use crate::kafka::decode::{Decoder, Problem};
use crate::kafka::position::KafkaPosition;

/// What became of a record.
pub(super) enum Added {
    Yes,
    /// It does not belong to this batch.
    No,
    /// It would have been the first, like the following.
    Undecodable(Box<Undecodable>),
    /// It leaves a gap.
    Skipped,
    Halted(Box<Halt>),
}

pub(super) struct Columns<'a> {
    split: &'a SplitId,
    limits: &'a BatchLimits,
    decoder: &'a Decoder,
    converter: Option<Converter<'a>>,
    /// Whether a value that cannot be rewritten passes as it is.
    passes_all: bool,
    /// Whether each value needs a look.
    examines: bool,
    /// Holds a rewritten value.
    scratch: Vec<u8>,
    /// The total size of all columns.
    bytes: usize,
    /// That of all its records.
    schema: Option<Arc<Schema>>,
    /// The schema of each record, if the batch may mix schemas. It can lack its last entries.
    schemas: Option<Vec<Option<Arc<Schema>>>>,
    gaps: Vec<(u32, u64)>,
    values: Growing,
    keys: Growing,
    timestamps: Vec<i64>,
    header_ends: Vec<u32>,
    header_names: Growing,
    header_values: Growing,
}

#[derive(Default)]
struct Growing {
    bytes: Vec<u8>,
    ends: Vec<u32>,
    absent: Vec<u32>,
}

impl Growing {
    #[inline(always)]
    fn push(&mut self, value: Option<&[u8]>) {
        match value {
            Some(value) => self.bytes.extend_from_slice(value),
            None => self.absent.push(self.ends.len() as u32),
        }
        self.ends.push(self.bytes.len() as u32);
    }

    /// Appends nulls until the column has `count` entries.
    #[inline(always)]
    fn pad(&mut self, count: usize) {
        if self.ends.len() < count {
            self.absent.extend(self.ends.len() as u32..count as u32);
            self.ends.resize(count, self.bytes.len() as u32);
        }
    }

    fn finish(self) -> Column {
        Column {
            bytes: self.bytes.into(),
            ends: share(self.ends),
            absent: share(self.absent),
        }
    }
}

/// An empty list needs no allocation, which counts where each batch has one record.
fn share(list: Vec<u32>) -> Arc<[u32]> {
    if list.is_empty() {
        Arc::default()
    } else {
        list.into()
    }
}

impl<'a> Columns<'a> {
    pub(super) fn new(
        decoder: &'a Decoder,
        converter: Option<Converter<'a>>,
        passes_all: bool,
        split: &'a SplitId,
        limits: &'a BatchLimits,
    ) -> Self {
        let examines = decoder.is_json || decoder.rewrites || decoder.skips_tombstones;
        let (scratch, values, keys, timestamps, header_ends, header_names, header_values) =
            Default::default();
        Self {
            split,
            limits,
            decoder,
            converter,
            passes_all,
            examines,
            scratch,
            bytes: 0,
            schema: None,
            schemas: decoder.mixes_schemas.load(Ordering::Relaxed).then(Vec::new),
            gaps: Vec::new(),
            values,
            keys,
            timestamps,
            header_ends,
            header_names,
            header_values,
        }
    }

    pub(super) fn reserve(&mut self, bytes: usize) {
        self.values.bytes.reserve(bytes.min(self.limits.bytes));
    }

    /// A gap lies before the next record, which has this number.
    pub(super) fn go_on_at(&mut self, number: u64) {
        self.gaps.push((self.timestamps.len() as u32, number));
    }

    /// Whether the record is left out, like one that compaction has removed.
    #[inline(always)]
    pub(super) fn skips(&self, record: &Record<'_>) -> bool {
        self.decoder.skips_tombstones && record.value.is_none()
    }

    #[inline(always)]
    fn has_room(&self, record: &Record<'_>) -> bool {
        let count = self.timestamps.len();
        count == 0
            || count < self.limits.records as usize
                && self.bytes + record.size() <= self.limits.bytes
    }

    /// Adds the record at `place`, if it belongs to this batch.
    #[inline(always)]
    pub(super) fn add(&mut self, record: &Record<'_>, place: &mut KafkaPosition) -> Added {
        if !self.has_room(record) {
            return Added::No;
        }
        if (self.examines || record.size() > self.limits.bytes)
            && let Some(added) = self.examine(*record, place)
        {
            return added;
        }
        self.push(record);
        Added::Yes
    }

    /// `None`: the record can be added as it is.
    fn examine(&mut self, record: Record<'_>, place: &mut KafkaPosition) -> Option<Added> {
        match record.value {
            None if self.decoder.skips_tombstones => Some(Added::No),
            None if self.decoder.has_changes => Some(self.add_rewritten(&record, place)),
            Some(value)
                if self.decoder.rewrites || self.decoder.is_json && value.first() == Some(&0) =>
            {
                Some(self.add_rewritten(&record, place))
            }
            _ => self
                .check(&record)
                .err()
                .map(|problem| self.refuse(&record, place, problem)),
        }
    }

    #[inline(never)]
    fn add_rewritten(&mut self, record: &Record<'_>, place: &mut KafkaPosition) -> Added {
        let mut scratch = std::mem::take(&mut self.scratch);
        let mut version = self.decoder.version(record, place);
        let origin = Origin::new(record, &place.partition, version);
        let rewritten = match &mut self.converter {
            Some(converter) => {
                converter
                    .convert(record, place, version, &mut scratch)
                    .map(|last_version| {
                        version = last_version;
                        scratch.as_slice()
                    })
            }
            None => self
                .decoder
                .rewrite(record.value.unwrap_or_default(), &origin, &mut scratch)
                .map_err(Refusal::Bad),
        };
        let added = match rewritten {
            Ok(_) if !self.takes_schema() => Added::No,
            Ok(value) => self.add_as(Ok(value), record, place),
            Err(Refusal::Bad(problem)) => self.add_as(Err(problem), record, place),
            Err(_) if !self.timestamps.is_empty() => Added::No,
            Err(Refusal::Halt(halt)) => Added::Halted(halt.into()),
            Err(Refusal::Skip(warning)) => {
                warning
                    .into_iter()
                    .for_each(|warning| tracing::info!("{warning}"));
                Added::Skipped
            }
        };
        if !matches!(added, Added::No | Added::Halted(_)) {
            place.set_version(version);
            if let Some(converter) = &self.converter {
                let rules = converter.reading.rules();
                place.second_rules = rules >= Rules::Second;
                place.third_rules = rules >= Rules::Third && converter.config.has_rows_in_lines();
            } else {
                place.second_rules = false;
            }
        }
        self.scratch = scratch;
        added
    }

    /// Whether the converted record has the batch's schema, or the batch may mix schemas. The first
    /// record sets the schema.
    fn takes_schema(&mut self) -> bool {
        let schema = self.converter.as_ref().and_then(Converter::schema);
        if let Some(schemas) = &mut self.schemas {
            schemas.resize(self.timestamps.len(), None);
            schemas.push(schema.cloned());
            return true;
        }
        if self.values.bytes.is_empty() {
            self.schema = schema.cloned();
        }
        self.schema.as_ref().map(|own| own.id()) == schema.map(|new| new.id())
    }

    fn add_as(
        &mut self,
        rewritten: Result<&[u8], Problem>,
        record: &Record<'_>,
        place: &mut KafkaPosition,
    ) -> Added {
        let mut new = *record;
        let checked = rewritten.and_then(|value| {
            new.value = Some(value);
            self.check(&new)
        });
        let checked = checked.or_else(|problem| {
            new = *record;
            if self.passes_all {
                self.check(record)
            } else {
                Err(problem)
            }
        });
        let added = match checked {
            Ok(()) if self.has_room(&new) => {
                self.push(&new);
                Added::Yes
            }
            Ok(()) => Added::No,
            Err(problem) => self.refuse(record, place, problem),
        };
        if matches!(added, Added::Undecodable(_)) {
            place.refused = Some(place.number());
        }
        added
    }

    #[inline(always)]
    fn check(&self, record: &Record<'_>) -> Result<(), Problem> {
        let longest = self.limits.record_bytes.max(self.limits.bytes);
        if record.size() > longest {
            return Err((
                codes::RECORD_TOO_LONG,
                format!(
                    "the record has {} bytes, but the sinks accept at most {longest}",
                    record.size()
                ),
            ));
        }
        record
            .value
            .filter(|_| self.decoder.is_json)
            .map_or(Ok(()), |value| self.decoder.check_json(value))
    }

    /// An undecodable record comes alone, with the bytes that Kafka holds.
    #[cold]
    fn refuse(&self, record: &Record<'_>, place: &KafkaPosition, (code, what): Problem) -> Added {
        if !self.timestamps.is_empty() {
            return Added::No;
        }
        let value = record.value.unwrap_or_default();
        let kept = value
            .get(..MAX_UNDECODABLE_BYTES)
            .filter(|_| code == codes::RECORD_TOO_LONG)
            .unwrap_or(value);
        let copy = Bytes::copy_from_slice;
        let headers = record
            .headers()
            .map(|(name, value)| (copy(name), value.map(copy)))
            .collect();
        Added::Undecodable(Box::new(Undecodable {
            source_record: None,
            header: None,
            split: self.split.clone(),
            record: place.number(),
            bytes: copy(kept),
            is_cut: kept.len() < value.len(),
            envelope: Envelope {
                key: record.key.map(copy),
                headers,
            },
            error: SourceError::stop(code, format!("{place}: {what}")),
        }))
    }

    #[inline(always)]
    fn push(&mut self, record: &Record<'_>) {
        self.bytes += record.size();
        self.values.push(record.value);
        // Missing keys and headers are filled in later, many at a time.
        let index = self.timestamps.len();
        if record.key.is_some() {
            self.keys.pad(index);
            self.keys.push(record.key);
        }
        self.timestamps.push(if record.timestamp == -1 {
            UNKNOWN_TIMESTAMP
        } else {
            record.timestamp
        });
        if record.has_headers() {
            self.end_headers(index);
            for (name, value) in record
                .headers()
                .filter(|(name, _)| !self.decoder.drops_header(name))
            {
                self.header_names.push(Some(name));
                self.header_values.push(value);
            }
        }
    }

    /// Ends the headers of the first `count` records.
    fn end_headers(&mut self, count: usize) {
        self.header_ends
            .resize(count, self.header_names.ends.len() as u32);
    }

    /// The batch, if it has a record.
    pub(super) fn finish(mut self, first: u64) -> Option<Batch> {
        let count = Some(self.timestamps.len() as u32).filter(|count| *count > 0)?;
        self.gaps.retain(|(index, _)| *index < count);
        self.keys.pad(count as usize);
        self.end_headers(count as usize);
        let Column {
            bytes,
            ends,
            absent,
        } = self.values.finish();
        let schemas = self.schemas.filter(|all| all.iter().any(Option::is_some));
        let schemas = schemas.map(|mut all| {
            all.resize(count as usize, None);
            all.into()
        });
        Some(Batch {
            schemas,
            gaps: (!self.gaps.is_empty()).then(|| self.gaps.into()),
            absent: Some(absent),
            schema: self.schema,
            keys: Some(self.keys.finish()),
            timestamps: Some(self.timestamps.into()),
            headers: Some(HeaderColumns {
                ends: self.header_ends.into(),
                names: self.header_names.finish(),
                values: self.header_values.finish(),
            }),
            ..Batch::new(
                self.split.clone(),
                first,
                count,
                Framing::Bare,
                bytes,
                Some(ends),
            )
        })
    }
}
