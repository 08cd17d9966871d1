//! Collects Kafka records into the columns of a batch, and detects undecodable records.

use bytes::Bytes;
use serde::de::IgnoredAny;
use weir_kafka::batch::Record;
use weir_protocol::{Code, SplitId};
use weir_records::batch::UNKNOWN_TIMESTAMP;
use weir_records::source::{BatchLimits, MAX_UNDECODABLE_BYTES, SourceError, Undecodable};
use weir_records::{Batch, Column, Format, Framing, HeaderColumns};

use super::KafkaSourceConfig;
use super::place::Place;
use crate::{SourceKind as _, codes};

pub(super) struct Columns<'a> {
    split: &'a SplitId,
    limits: &'a BatchLimits,
    is_json: bool,
    validate: bool,
    /// The total size of all columns.
    bytes: usize,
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
        Column { bytes: self.bytes.into(), ends: self.ends.into(), absent: self.absent.into() }
    }
}

impl<'a> Columns<'a> {
    pub(super) fn new(config: &KafkaSourceConfig, split: &'a SplitId, limits: &'a BatchLimits) -> Self {
        let (is_json, validate) = (config.format() == Format::Json, config.validate);
        let (values, keys, timestamps, header_ends, header_names, header_values) = Default::default();
        Self { split, limits, is_json, validate, bytes: 0, values, keys, timestamps, header_ends, header_names, header_values }
    }

    pub(super) fn reserve(&mut self, bytes: usize) {
        self.values.bytes.reserve(bytes.min(self.limits.bytes));
    }

    #[inline(always)]
    pub(super) fn has_room(&self, record: &Record<'_>) -> bool {
        let count = self.timestamps.len();
        count == 0 || count < self.limits.records as usize && self.bytes + record.size() <= self.limits.bytes
    }

    /// Returns the record with its error if it cannot be decoded.
    #[inline(always)]
    pub(super) fn refusal(&self, record: &Record<'_>, place: &Place) -> Option<Box<Undecodable>> {
        if self.is_json || record.size() > self.limits.bytes { self.examine(*record, place) } else { None }
    }

    fn examine(&self, record: Record<'_>, place: &Place) -> Option<Box<Undecodable>> {
        let longest = self.limits.record_bytes.max(self.limits.bytes);
        let (code, what) = if record.size() > longest {
            (codes::RECORD_TOO_LONG, format!("the record has {} bytes, and the sinks take at most {longest}", record.size()))
        } else {
            self.json_problem(record.value.filter(|_| self.is_json)?)?
        };
        let value = record.value.unwrap_or_default();
        let kept = value.get(..MAX_UNDECODABLE_BYTES).filter(|_| code == codes::RECORD_TOO_LONG).unwrap_or(value);
        let (bytes, error) = (Bytes::copy_from_slice(kept), SourceError::stop(code, format!("{place}: {what}")));
        Some(Box::new(Undecodable {
            split: self.split.clone(),
            record: place.number(),
            bytes,
            is_cut: kept.len() < value.len(),
            envelope: Default::default(),
            error,
        }))
    }

    fn json_problem(&self, value: &[u8]) -> Option<(Code, String)> {
        let Ok(text) = simdutf8::basic::from_utf8(value) else {
            return Some((codes::BAD_UTF8, "the value is not UTF-8; `format: opaque` passes on any bytes".to_owned()));
        };
        let error = self.validate.then(|| serde_json::from_str::<IgnoredAny>(text))?.err()?;
        Some((codes::BAD_JSON, format!("the value is not JSON: {error}")))
    }

    #[inline(always)]
    pub(super) fn push(&mut self, record: &Record<'_>) {
        self.bytes += record.size();
        self.values.push(record.value);
        // Missing keys and headers are filled in later, many at a time.
        let index = self.timestamps.len();
        if record.key.is_some() {
            self.keys.pad(index);
            self.keys.push(record.key);
        }
        self.timestamps.push(if record.timestamp == -1 { UNKNOWN_TIMESTAMP } else { record.timestamp });
        if record.has_headers() {
            self.end_headers(index);
            for (name, value) in record.headers() {
                self.header_names.push(Some(name));
                self.header_values.push(value);
            }
        }
    }

    /// Ends the headers of the first `count` records.
    fn end_headers(&mut self, count: usize) {
        self.header_ends.resize(count, self.header_names.ends.len() as u32);
    }

    /// The batch, if it has a record.
    pub(super) fn finish(mut self, first: u64) -> Option<Batch> {
        let count = Some(self.timestamps.len() as u32).filter(|count| *count > 0)?;
        self.keys.pad(count as usize);
        self.end_headers(count as usize);
        let Column { bytes, ends, absent } = self.values.finish();
        Some(Batch {
            absent: Some(absent),
            keys: Some(self.keys.finish()),
            timestamps: Some(self.timestamps.into()),
            headers: Some(HeaderColumns {
                ends: self.header_ends.into(),
                names: self.header_names.finish(),
                values: self.header_values.finish(),
            }),
            ..Batch::new(self.split.clone(), first, count, Framing::Bare, bytes, Some(ends))
        })
    }
}
