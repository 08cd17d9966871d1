//! Encodes dead letters as JSON lines, and collects the lines into batches for the dead-letter
//! sink.

use std::borrow::Cow;

use data_encoding::BASE64;
use serde::Serialize;
use weir_protocol::{DeadLetter, PipelineId, SinkId, SplitId, Stage};
use weir_records::{Batch, Framing, Profile};

use super::{LetterDetails, RefusedRecord};
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;

/// Largest batch of dead letters, in bytes, unless one of them is larger.
const BATCH_BYTES: usize = 1024 * 1024;
/// Most dead letters in a batch.
const BATCH_RECORDS: usize = 65_536;

/// A dead letter as its sink gets it.
#[derive(Serialize)]
struct LetterLine<'a> {
    pipeline: &'a PipelineId,
    split: &'a SplitId,
    place: &'a str,
    record: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_base64: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    headers: Vec<LineHeader<'a>>,
    #[serde(flatten)]
    value: LineValue<'a>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    value_is_cut: bool,
    refusals: Vec<LineRefusal<'a>>,
    #[serde(flatten)]
    details: LetterDetails<'a>,
}

#[derive(Serialize)]
enum LineValue<'a> {
    #[serde(rename = "value")]
    Text(Option<&'a str>),
    #[serde(rename = "value_base64")]
    Base64(String),
}

impl<'a> LineValue<'a> {
    fn new(bytes: Option<&'a [u8]>, as_text: fn(&[u8]) -> Option<&str>) -> Self {
        match bytes.map(|bytes| as_text(bytes).ok_or(bytes)).transpose() {
            Ok(text) => Self::Text(text),
            Err(bytes) => Self::Base64(BASE64.encode(bytes)),
        }
    }
}

/// Returns the bytes as text, unless they are invalid UTF-8 or contain a zero byte. Keys and
/// headers often hold binary numbers that pass as UTF-8, and databases refuse their zero bytes.
fn text_without_zeros(bytes: &[u8]) -> Option<&str> {
    str::from_utf8(bytes)
        .ok()
        .filter(|text| !text.contains('\0'))
}

#[derive(Serialize)]
struct LineHeader<'a> {
    name: Cow<'a, str>,
    #[serde(flatten)]
    value: LineValue<'a>,
}

#[derive(Serialize)]
struct LineRefusal<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    sink: Option<&'a SinkId>,
    reason: &'a str,
    /// Present only if the line itself has no `stage`, because its sink may lack that column.
    #[serde(skip_serializing_if = "Option::is_none")]
    stage: Option<Stage>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    stored_nothing: bool,
}

/// One dead letter as a JSON line, with its line feed. The output is deterministic, so a lost
/// transaction can be repaired. `place` is the split's readable name.
pub(crate) fn line(
    pipeline: &PipelineId,
    place: &str,
    letter: &DeadLetter,
    value: &RefusedRecord,
    details: LetterDetails<'_>,
) -> Vec<u8> {
    let envelope = letter.has_envelope.then_some(&value.envelope);
    let (key, key_base64) = match LineValue::new(
        envelope.and_then(|envelope| envelope.key.as_deref()),
        text_without_zeros,
    ) {
        LineValue::Text(text) => (text, None),
        LineValue::Base64(encoded) => (None, Some(encoded)),
    };
    let headers = envelope
        .into_iter()
        .flat_map(|envelope| &envelope.headers)
        .map(|(name, value)| LineHeader {
            name: String::from_utf8_lossy(name),
            value: LineValue::new(value.as_deref(), text_without_zeros),
        });
    let line = LetterLine {
        pipeline,
        split: &letter.split,
        place,
        record: letter.record,
        key,
        key_base64,
        headers: headers.collect(),
        value: LineValue::new(value.bytes.as_deref(), |bytes| str::from_utf8(bytes).ok()),
        details,
        value_is_cut: value.is_cut,
        refusals: letter
            .refusals
            .iter()
            .map(|refusal| LineRefusal {
                sink: refusal.sink.as_ref(),
                reason: &refusal.reason,
                stage: refusal.stage.filter(|_| details.stage.is_none()),
                stored_nothing: details.stored_nothing,
            })
            .collect(),
    };
    // A struct of numbers and strings cannot fail to serialize.
    let mut bytes = serde_json::to_vec(&line).unwrap_or_default();
    bytes.push(b'\n');
    bytes
}

/// Batches dead letters. A batch holds consecutive records of one split, so that an idempotent sink
/// sees each dead letter under its record's id.
pub(crate) struct LetterBatches<'a> {
    pipeline: &'a PipelineId,
    sink: &'a SinkId,
    context: Option<&'a GenerationContext>,
    wished_bytes: Option<usize>,
    records: usize,
    open: Option<OpenBatch>,
}

struct OpenBatch {
    split: SplitId,
    first: u64,
    bytes: Vec<u8>,
    ends: Vec<u32>,
}

impl<'a> LetterBatches<'a> {
    /// Creates a batcher with the limits from the sink's profile. Its lines have no
    /// [`LetterDetails`].
    pub(crate) fn new(pipeline: &'a PipelineId, sink: &'a SinkId, profile: &Profile) -> Self {
        let wished_records = profile
            .max_batch_records
            .map_or(BATCH_RECORDS, |wish| wish as usize);
        Self {
            pipeline,
            sink,
            context: None,
            wished_bytes: profile.max_batch_bytes.map(|wish| wish as usize),
            records: wished_records.clamp(1, BATCH_RECORDS),
            open: None,
        }
    }

    /// Like [`LetterBatches::new`], but the lines may have [`LetterDetails`], which come from
    /// `context`.
    pub(crate) fn within(
        context: &'a GenerationContext,
        sink: &'a SinkId,
        profile: &Profile,
    ) -> Self {
        Self {
            context: Some(context),
            ..Self::new(&context.pipeline, sink, profile)
        }
    }

    /// Adds a dead letter. Returns the previous batch if this dead letter starts a new one.
    pub(crate) fn add(
        &mut self,
        place: &str,
        letter: &DeadLetter,
        value: &RefusedRecord,
    ) -> Result<Option<Batch>, Stop> {
        let mut details = match self.context {
            Some(context) if letter.has_details => {
                Some(LetterDetails::of(context, value.stage, &letter.refusals))
            }
            _ => None,
        };
        if let Some(header) = &value.header {
            // Without the key `columns`, `weir replay` would read the value in the wrong column
            // order.
            let why = "its file has its own header, so the dead letter needs the field `columns`, \
                       which this sink does not accept";
            details
                .as_mut()
                .ok_or_else(|| Stop::letter_rejected(self.sink, place, letter.record, why))?
                .columns = header;
        }
        let line = line(
            self.pipeline,
            place,
            letter,
            value,
            details.unwrap_or_default(),
        );
        let most = self.wished_bytes.unwrap_or(BATCH_BYTES).min(BATCH_BYTES);
        let goes_on = self.open.as_ref().is_some_and(|open| {
            let next = open.first + open.ends.len() as u64;
            open.split == letter.split
                && next == letter.record
                && open.ends.len() < self.records
                && open.bytes.len() + line.len() <= most
        });
        let done = if goes_on { None } else { self.finish() };
        let open = self.open.get_or_insert_with(|| OpenBatch {
            split: letter.split.clone(),
            first: letter.record,
            bytes: Vec::new(),
            ends: Vec::new(),
        });
        open.bytes.extend_from_slice(&line);
        open.ends
            .push(u32::try_from(open.bytes.len()).unwrap_or(u32::MAX));
        Ok(done)
    }

    /// Takes the batch that is being filled, if there is one.
    pub(crate) fn finish(&mut self) -> Option<Batch> {
        let OpenBatch {
            split,
            first,
            bytes,
            ends,
        } = self.open.take()?;
        let count = u32::try_from(ends.len()).unwrap_or(u32::MAX);
        Some(Batch::new(
            split,
            first,
            count,
            Framing::LineFeed,
            bytes.into(),
            Some(ends.into()),
        ))
    }
}
