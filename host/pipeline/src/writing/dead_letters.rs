//! Dead letters are records that cannot be decoded, or that a step or a sink rejects. The
//! dead-letter sink gets one JSON line for each, which docs/reference/dead-letters.md describes.
//!
//! This file collects the dead letters of one lane and epoch. `lines` encodes them, `details` adds
//! their stage and columns, and `again` repairs their transaction. `stops` has the errors.
//! `late` stores those that arise after a checkpoint, and [`stream`] serves `weir worker`.

mod again;
mod details;
pub(crate) mod late;
mod lines;
mod stops;
pub mod stream;

use std::collections::BTreeMap;

use bytes::Bytes;
use weir_protocol::{DeadLetter, Refusal, RejectedRecord, SinkId, SplitId};
use weir_records::schema::{Column, Schema, Type};
use weir_records::sink::MAX_REASON_BYTES;
use weir_records::source::Undecodable;
use weir_records::{Batch, Envelope, Format, Framing, Input};

use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;

pub(crate) use details::LetterDetails;
pub use details::stage_of;
pub(crate) use lines::LetterBatches;
pub use weir_records::source::Stage;

/// An epoch ends once a lane has this many dead letters, so that neither memory nor a decision
/// grows without limit.
pub(crate) const LETTERS_PER_EPOCH: usize = 1_000;
/// An epoch ends once a lane's dead letters have this many bytes.
pub(crate) const LETTER_BYTES_PER_EPOCH: usize = 4 * 1024 * 1024;
/// The hard limit on the dead letters of one lane in one epoch. A batch is handed to the sinks as a
/// whole, so one epoch can have more than [`LETTERS_PER_EPOCH`].
pub(crate) const MAX_LETTERS: usize = 20_000;
/// The hard limit on the bytes of one lane's dead letters in one epoch.
pub(crate) const MAX_LETTER_BYTES: usize = 64 * 1024 * 1024;
/// The most bytes of a record's key and headers that its dead letter shows.
const MAX_ENVELOPE_BYTES: usize = 64 * 1024;

/// The input format of the dead-letter sink, whatever the source's format is.
pub fn input() -> Input {
    Input {
        format: Format::Json,
        columns: Vec::new(),
    }
}

/// The schema of a dead letter's JSON line, for a sink that creates its table.
pub fn schema() -> Schema {
    let keys = [
        ("pipeline", Type::String),
        ("split", Type::String),
        ("place", Type::String),
        ("record", Type::Long),
        ("key", Type::String),
        ("key_base64", Type::String),
        ("headers", Type::Json),
        ("value", Type::String),
        ("value_base64", Type::String),
        ("value_is_cut", Type::Boolean),
        ("refusals", Type::Json),
        ("stage", Type::String),
        ("columns", Type::Json),
    ];
    keys.into_iter()
        .map(|(name, kind)| Column::new(name, kind))
        .collect()
}

/// The contents of a refused record, as far as they are known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RefusedRecord {
    /// The record's value without its final line feed, or `None` if the value is null.
    pub(crate) bytes: Option<Bytes>,
    /// Whether `bytes` is only the beginning of a longer value.
    pub(crate) is_cut: bool,
    /// The record's key and headers. They are left out if they exceed [`MAX_ENVELOPE_BYTES`].
    envelope: Envelope,
    /// See [`Batch::header`].
    header: Option<weir_records::schema::Header>,
    /// See [`DeadLetter::source_record`].
    source_record: Option<u64>,
    /// How far the record had come when it was refused. A record of a batch has passed the steps,
    /// unless the code that refuses it says otherwise.
    pub(crate) stage: Stage,
}

impl RefusedRecord {
    fn new(bytes: Option<Bytes>, is_cut: bool, envelope: Envelope) -> Self {
        Self {
            bytes,
            is_cut,
            header: None,
            source_record: None,
            stage: Stage::AfterSteps,
            envelope: if size_of_envelope(&envelope) > MAX_ENVELOPE_BYTES {
                Envelope::default()
            } else {
                envelope
            },
        }
    }

    pub(crate) fn of_undecodable(bad: &Undecodable, stage: Stage) -> Self {
        Self {
            stage,
            header: bad.header.clone(),
            source_record: bad.source_record,
            ..Self::new(Some(bad.bytes.clone()), bad.is_cut, bad.envelope.clone())
        }
    }

    /// Copies one record out of a batch that has `ends`. A copy does not keep the large batch in
    /// memory.
    pub(crate) fn of(batch: &Batch, index: u32) -> Option<Self> {
        let envelope = batch
            .metadata(index)
            .as_ref()
            .map_or_default(Envelope::from);
        let source_record = batch.source_record(index);
        if batch
            .absent
            .as_deref()
            .is_some_and(|absent| absent.contains(&index))
        {
            return Some(Self {
                source_record,
                ..Self::new(None, false, envelope)
            });
        }
        let ends = batch.ends.as_ref()?;
        let start = index
            .checked_sub(1)
            .map_or(Some(0), |before| ends.get(before as usize).copied())?;
        let end = *ends.get(index as usize)?;
        let record = batch.bytes.get(start as usize..end as usize)?;
        let record = if batch.framing == Framing::LineFeed {
            record.strip_suffix(b"\n").unwrap_or(record)
        } else {
            record
        };
        Some(Self {
            header: batch.header.clone(),
            source_record,
            ..Self::new(Some(Bytes::copy_from_slice(record)), false, envelope)
        })
    }

    fn len(&self) -> usize {
        self.bytes.as_ref().map_or(0, Bytes::len) + size_of_envelope(&self.envelope)
    }

    fn has_envelope(&self) -> bool {
        self.envelope != Envelope::default()
    }
}

fn size_of_envelope(Envelope { key, headers }: &Envelope) -> usize {
    key.iter()
        .chain(
            headers
                .iter()
                .flat_map(|(name, value)| value.iter().chain([name])),
        )
        .map(Bytes::len)
        .sum()
}

/// Returns the batch with `ends`, the offsets at which its records end.
pub(crate) fn with_ends(batch: &Batch) -> Batch {
    let mut batch = batch.clone();
    if batch.ends.is_none() && batch.framing == Framing::LineFeed {
        let ends = memchr::memchr_iter(b'\n', &batch.bytes)
            .map(|feed| u32::try_from(feed + 1).unwrap_or(u32::MAX));
        batch.ends = Some(ends.collect());
    }
    batch
}

/// The dead letters of one lane in one epoch, ordered by split and record number.
#[derive(Debug, Default)]
pub(crate) struct EpochLetters {
    all: BTreeMap<(SplitId, u64), (RefusedRecord, Vec<Refusal>)>,
    bytes: usize,
    pub(crate) have_details: bool,
}

impl EpochLetters {
    /// Records a refusal. `by` is the sink, or `None` if the source, a step or the window refused
    /// the record.
    pub(crate) fn refuse(
        &mut self,
        by: Option<&SinkId>,
        split: &SplitId,
        record: u64,
        value: RefusedRecord,
        reason: &str,
    ) -> Result<(), Stop> {
        let refusal = Refusal::new(by, value.stage, cut(reason));
        self.bytes += refusal.reason.len();
        let (_, refusals) = self.all.entry((split.clone(), record)).or_insert_with(|| {
            self.bytes += value.len();
            (value, Vec::new())
        });
        if refusals.iter().any(|refusal| refusal.sink.as_ref() == by) {
            return Err(Stop::internal(format!(
                "record {record} of split {split} was rejected twice"
            )));
        }
        refusals.push(refusal);
        if self.all.len() > MAX_LETTERS || self.bytes > MAX_LETTER_BYTES {
            return Err(Stop::letters_limit(self.all.len(), self.bytes));
        }
        Ok(())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// Whether the number or the size of the dead letters must end the epoch.
    pub(crate) fn fill_an_epoch(&self) -> bool {
        self.all.len() >= LETTERS_PER_EPOCH || self.bytes >= LETTER_BYTES_PER_EPOCH
    }

    /// Whether any dead letter has a stage or columns to show.
    pub(crate) fn need_details(&self, context: &GenerationContext) -> bool {
        self.all.values().any(|(value, refusals)| {
            LetterDetails::of(context, value.stage, refusals) != LetterDetails::default()
        })
    }

    /// Whether any dead letter has an optional key, for which an older table may lack a column.
    pub(crate) fn have_extras(&self) -> bool {
        self.have_details || self.all.values().any(|(value, _)| value.has_envelope())
    }

    pub(crate) fn drop_envelopes(&mut self) {
        for (value, _) in self.all.values_mut() {
            value.envelope = Envelope::default();
        }
    }

    /// Describes the first few dead letters for a message. With `by`, only those that this sink has
    /// refused count.
    pub(crate) fn shown(&self, by: Option<&SinkId>) -> String {
        let of = |letter: &DeadLetter| {
            by.is_none_or(|by| {
                letter
                    .refusals
                    .iter()
                    .any(|refusal| refusal.sink.as_ref() == Some(by))
            })
        };
        shown(self.iter().map(|(letter, _)| letter).filter(of))
    }

    /// The dead letters as a decision stores them, without the records' contents.
    pub(crate) fn facts(&self) -> Vec<DeadLetter> {
        self.iter().map(|(letter, _)| letter).collect()
    }

    /// Iterates over the dead letters, each with the contents of its record.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (DeadLetter, &RefusedRecord)> {
        self.all.iter().map(|((split, record), (value, refusals))| {
            (
                DeadLetter {
                    has_details: self.have_details,
                    split: split.clone(),
                    record: *record,
                    refusals: refusals.clone(),
                    source_record: value.source_record,
                    has_envelope: value.has_envelope(),
                },
                value,
            )
        })
    }

    /// The records that this sink refused or the source could not decode.
    pub(crate) fn rejected_by(&self, sink: &SinkId) -> Vec<RejectedRecord> {
        self.rejected_where(|by| by.is_none_or(|by| by == sink))
    }

    /// The records that a routed sink has got and rejected.
    pub(crate) fn rejected_only_by(&self, sink: &SinkId) -> Vec<RejectedRecord> {
        self.rejected_where(|by| by == Some(sink))
    }

    fn rejected_where(&self, applies: impl Fn(Option<&SinkId>) -> bool) -> Vec<RejectedRecord> {
        let mut rejected = Vec::new();
        for ((split, record), (_, refusals)) in &self.all {
            let by_it = refusals
                .iter()
                .find(|refusal| applies(refusal.sink.as_ref()));
            rejected.extend(by_it.map(|refusal| RejectedRecord {
                split: split.clone(),
                record: *record,
                reason: refusal.reason.clone(),
            }));
        }
        rejected
    }
}

/// The most dead letters that a message names.
const LETTERS_SHOWN: usize = 3;

/// Describes the first [`LETTERS_SHOWN`] dead letters for a message, each on its own line.
pub(crate) fn shown(letters: impl Iterator<Item = DeadLetter>) -> String {
    let line = |letter: DeadLetter| {
        let by = |refusal: &Refusal| match &refusal.sink {
            Some(sink) => format!("sink {sink}: {}", refusal.reason),
            None => refusal.reason.clone(),
        };
        let reasons: Vec<String> = letter.refusals.iter().map(by).collect();
        format!(
            "\n    record {} of split {}: {}",
            letter.record,
            letter.split,
            reasons.join("; ")
        )
    };
    letters.take(LETTERS_SHOWN).map(line).collect()
}

/// Truncates a reason to [`MAX_REASON_BYTES`], at a character boundary.
fn cut(reason: &str) -> &str {
    let end = reason.floor_char_boundary(MAX_REASON_BYTES);
    reason.get(..end).unwrap_or(reason)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::sync::Arc;

    use weir_protocol::PipelineId;
    use weir_records::batch::Metadata;
    use weir_records::{BatchBuilder, Profile};

    use super::lines::{LetterBatches, line};
    use super::*;
    use crate::base::codes;

    fn split() -> SplitId {
        SplitId::try_from("file:1".to_owned()).unwrap()
    }

    fn pipeline() -> PipelineId {
        "orders".parse().unwrap()
    }

    fn sink(name: &str) -> SinkId {
        name.parse().unwrap()
    }

    fn value(bytes: &[u8]) -> RefusedRecord {
        RefusedRecord::new(
            Some(Bytes::copy_from_slice(bytes)),
            false,
            Envelope::default(),
        )
    }

    fn profile(max_batch_bytes: Option<u32>, max_batch_records: Option<u32>) -> Profile {
        Profile {
            target: "t".to_owned(),
            max_batch_bytes,
            max_batch_records,
            also_known_as: vec![],
            ..Profile::default()
        }
    }

    #[test]
    fn a_line_names_the_record_its_bytes_and_everybody_who_refuses_it() {
        let mut letters = EpochLetters::default();
        letters
            .refuse(
                Some(&sink("doris")),
                &split(),
                17,
                value(b"{\"id\":\"x\"}"),
                "not a number",
            )
            .unwrap();
        letters
            .refuse(
                Some(&sink("pg")),
                &split(),
                17,
                value(b"{\"id\":\"x\"}"),
                "no",
            )
            .unwrap();
        letters
            .refuse(
                None,
                &split(),
                3,
                RefusedRecord {
                    is_cut: true,
                    stage: Stage::Undecoded,
                    ..value(b"\xff")
                },
                "no UTF-8",
            )
            .unwrap();
        letters
            .refuse(
                None,
                &split(),
                4,
                RefusedRecord {
                    bytes: None,
                    ..value(b"")
                },
                "nothing",
            )
            .unwrap();
        let lines: Vec<String> = letters
            .iter()
            .map(|(letter, value)| {
                String::from_utf8(line(
                    &pipeline(),
                    "in/a.jsonl",
                    &letter,
                    value,
                    LetterDetails::default(),
                ))
                .unwrap()
            })
            .collect();
        assert_eq!(
            lines,
            [
                "{\"pipeline\":\"orders\",\"split\":\"file:1\",\"place\":\"in/a.jsonl\",\"record\"\
                 :3,\"value_base64\":\"/w==\",\"value_is_cut\":true,\"refusals\":[{\"reason\":\"\
                 no UTF-8\",\"stage\":\"undecoded\"}]}\n",
                "{\"pipeline\":\"orders\",\"split\":\"file:1\",\"place\":\"in/a.jsonl\",\"record\"\
                 :4,\"value\":null,\"refusals\":[{\"reason\":\"nothing\",\"stage\":\
                 \"after-steps\"}]}\n",
                "{\"pipeline\":\"orders\",\"split\":\"file:1\",\"place\":\"in/a.jsonl\",\"record\"\
                 :17,\"value\":\"{\\\"id\\\":\\\"x\\\"}\",\"refusals\":[{\"sink\":\"doris\",\"\
                 reason\":\"not a number\"},{\"sink\":\"pg\",\"reason\":\"no\"}]}\n",
            ]
        );
        let rejected = |name: &str| {
            letters
                .rejected_by(&sink(name))
                .iter()
                .map(|record| record.record)
                .collect::<Vec<_>>()
        };
        assert_eq!(
            (rejected("doris"), rejected("other")),
            (vec![3, 4, 17], vec![3, 4])
        );
    }

    #[test]
    fn a_line_shows_key_and_headers_only_if_its_fact_says_so() {
        let shown = |key: &[u8], headers: &[[Option<&[u8]>; 2]], has_envelope| {
            let mut batch = BatchBuilder::default();
            batch.push(
                None,
                Some(&Metadata {
                    key: Some(key),
                    timestamp: 0,
                    headers: headers.to_vec(),
                }),
            );
            let value = RefusedRecord::of(&batch.finish(split(), 7), 0).unwrap();
            let letter = DeadLetter {
                source_record: None,
                has_details: false,
                split: split(),
                record: 7,
                refusals: vec![],
                has_envelope,
            };
            let line = String::from_utf8(line(
                &pipeline(),
                "p",
                &letter,
                &value,
                LetterDetails::default(),
            ))
            .unwrap();
            line.split_once(r#""record":7,"#)
                .unwrap()
                .1
                .trim_end()
                .to_owned()
        };
        let headers: [[Option<&[u8]>; 2]; 3] = [
            [Some(b"a"), Some(b"1")],
            [Some(b"a"), None],
            [Some(b"b"), Some(b"\xff")],
        ];
        assert_eq!(
            shown(br#"{"id":4}"#, &headers, true),
            r#""key":"{\"id\":4}","headers":[{"name":"a","value":"1"},{"name":"a","value":null},{"name":"b","value_base64":"/w=="}],"value":null,"refusals":[]}"#
        );
        assert_eq!(
            shown(b"\0\0\0\0\x07", &[], true),
            r#""key_base64":"AAAAAAc=","value":null,"refusals":[]}"#
        );
        assert_eq!(
            shown(b"", &[], true),
            r#""key":"","value":null,"refusals":[]}"#
        );
        let as_in_version_0_2 = r#""value":null,"refusals":[]}"#;
        assert_eq!(shown(b"k", &headers, false), as_in_version_0_2);
        assert_eq!(
            shown(&[b'k'; MAX_ENVELOPE_BYTES + 1], &[], true),
            as_in_version_0_2
        );
        let stored: DeadLetter =
            serde_json::from_str(r#"{"split":"s","record":7,"refusals":[]}"#).unwrap();
        assert!(!stored.has_envelope);
    }

    #[test]
    fn a_record_is_refused_once_by_each_and_reasons_and_records_are_bounded() {
        let mut letters = EpochLetters::default();
        letters
            .refuse(
                Some(&sink("a")),
                &split(),
                1,
                value(b""),
                &"ä".repeat(MAX_REASON_BYTES),
            )
            .unwrap();
        assert!(letters.facts()[0].refusals[0].reason.len() <= MAX_REASON_BYTES);
        assert_eq!(
            letters
                .refuse(Some(&sink("a")), &split(), 1, value(b""), "again")
                .unwrap_err()
                .code,
            codes::INTERNAL
        );
        for record in 2..LETTERS_PER_EPOCH as u64 {
            letters
                .refuse(None, &split(), record, value(b"x"), "bad")
                .unwrap();
        }
        assert!(!letters.fill_an_epoch());
        for record in LETTERS_PER_EPOCH as u64..=MAX_LETTERS as u64 {
            letters
                .refuse(None, &split(), record, value(b"x"), "bad")
                .unwrap();
            assert!(letters.fill_an_epoch());
        }
        assert_eq!(
            letters
                .refuse(None, &split(), 0, value(b"x"), "bad")
                .unwrap_err()
                .code,
            codes::DEAD_LETTER_LIMIT
        );
        let mut large = EpochLetters::default();
        large
            .refuse(
                None,
                &split(),
                0,
                value(&vec![0; LETTER_BYTES_PER_EPOCH]),
                "bad",
            )
            .unwrap();
        assert!(large.fill_an_epoch());
        assert_eq!(
            large
                .refuse(None, &split(), 1, value(&vec![0; MAX_LETTER_BYTES]), "bad")
                .unwrap_err()
                .code,
            codes::DEAD_LETTER_LIMIT
        );
    }

    #[test]
    fn a_value_is_the_record_without_its_line_feed() {
        let lines = Batch::new(
            split(),
            5,
            3,
            Framing::LineFeed,
            Bytes::from_static(b"a\n\nccc\n"),
            None,
        );
        let with_ends = Batch {
            ends: Some(Arc::from([2, 3, 7])),
            ..lines.clone()
        };
        let bare = Batch {
            framing: Framing::Bare,
            ..with_ends.clone()
        };
        let texts = |batch: &Batch| {
            (0..4)
                .map(|index| {
                    RefusedRecord::of(&super::with_ends(batch), index)
                        .map(|value| value.bytes.unwrap())
                })
                .collect::<Vec<_>>()
        };
        let expected =
            [Some("a"), Some(""), Some("ccc"), None].map(|text| text.map(Bytes::from_static_str));
        assert_eq!(texts(&lines), expected);
        assert_eq!(texts(&with_ends), expected);
        assert_eq!(texts(&bare)[2].as_deref(), Some(&b"ccc\n"[..]));
        let null = Batch {
            absent: Some(Arc::from([1])),
            ..lines
        };
        assert_eq!(RefusedRecord::of(&null, 1).unwrap().bytes, None);
    }

    trait FromText {
        fn from_static_str(text: &'static str) -> Self;
    }

    impl FromText for Bytes {
        fn from_static_str(text: &'static str) -> Self {
            Self::from_static(text.as_bytes())
        }
    }

    #[test]
    fn batches_are_of_consecutive_records_and_keep_to_the_sinks_wishes() {
        let batches = |profile: &Profile| {
            let pipeline = pipeline();
            let sink = sink("dead_letter");
            let mut batcher = LetterBatches::new(&pipeline, &sink, profile);
            let mut made = Vec::new();
            for record in [1, 2, 3, 7, 8] {
                let letter = DeadLetter {
                    has_details: false,
                    split: split(),
                    record,
                    refusals: vec![],
                    source_record: None,
                    has_envelope: false,
                };
                made.extend(batcher.add("p", &letter, &value(b"x"))?);
            }
            made.extend(batcher.finish());
            assert!(
                made.iter()
                    .all(|batch| batch.ends.as_deref().unwrap().last()
                        == Some(&(batch.bytes.len() as u32)))
            );
            Ok::<_, Stop>(
                made.iter()
                    .map(|batch| (batch.first, batch.count))
                    .collect::<Vec<_>>(),
            )
        };
        assert_eq!(batches(&profile(None, None)).unwrap(), [(1, 3), (7, 2)]);
        assert_eq!(
            batches(&profile(None, Some(2))).unwrap(),
            [(1, 2), (3, 1), (7, 2)]
        );
        assert_eq!(
            batches(&profile(Some(100), None)).unwrap(),
            [(1, 1), (2, 1), (3, 1), (7, 1), (8, 1)]
        );
        assert_eq!(
            batches(&profile(Some(10), None)).unwrap(),
            [(1, 1), (2, 1), (3, 1), (7, 1), (8, 1)]
        );
    }
}
