//! Made-up records, as a source reads them and as a sink gets them. A split is read in order, and a
//! position knows what lies before it, so that bytes that have changed are noticed at the next
//! open.

use std::collections::{BTreeMap, VecDeque};

use weir_protocol::{Hash, Position, SinkId, SplitId};
use weir_records::{Batch, Framing};
use weir_steps::position::of_source;

use crate::flow::id_in;
use crate::plan::{Plan, split};

/// How many records before it a position looks at.
const LOOKS_BACK: u64 = 8;
/// What a position behind the trailer says.
const PAST_END: &str = "end";

/// All splits.
#[derive(Debug)]
pub(crate) struct Records {
    lengths: BTreeMap<SplitId, u64>,
    /// One record in this many cannot be decoded. 0 means none.
    undecodable_one_in: u64,
    /// Records of one split, from the first to before the second, that read differently for now.
    changed: Option<(SplitId, u64, u64)>,
}

/// One record, as a sink gets it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) split: SplitId,
    pub(crate) number: u64,
    /// It does not have its first bytes.
    pub(crate) changed: bool,
    /// For a dead letter, the sinks that refuse it, or `None` if the source cannot decode it.
    /// Otherwise empty.
    pub(crate) refused_by: Vec<Option<SinkId>>,
    /// Its text if it is JSON, as it is before and after a window. Otherwise empty.
    pub(crate) json: String,
    /// The key that its dead letter shows.
    pub(crate) key: Option<String>,
}

/// A number that looks random. The same record and reason always give the same.
pub(crate) fn scatter(split: &SplitId, number: u64, reason: &str) -> u64 {
    let sum = reason
        .bytes()
        .chain(split.as_str().bytes())
        .map(u64::from)
        .sum::<u64>()
        + number;
    sum.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(17)
}

/// Selects one record in `one_in`; none if that is 0.
pub(crate) fn is_one_in(split: &SplitId, number: u64, one_in: u64, reason: &str) -> bool {
    one_in > 0 && scatter(split, number, reason).is_multiple_of(one_in)
}

impl Record {
    pub(crate) fn new(split: &SplitId, number: u64) -> Self {
        Self {
            split: split.clone(),
            number,
            changed: false,
            refused_by: Vec::new(),
            json: String::new(),
            key: None,
        }
    }

    pub(crate) fn is_one_in(&self, one_in: u64, reason: &str) -> bool {
        is_one_in(&self.split, self.number, one_in, reason)
    }

    /// As it stands in a source of lines.
    pub(crate) fn id(&self) -> String {
        format!(
            "{}:{}{}",
            self.split,
            self.number,
            if self.changed { '!' } else { '.' }
        )
    }

    /// The records or dead letters that a sink gets. A line names its own record, and JSON takes
    /// its number from the batch.
    pub(crate) fn all_in(batch: &Batch, plan: &Plan) -> Vec<Self> {
        let text = |bytes| std::str::from_utf8(bytes).unwrap();
        let lines: Vec<&str> = match batch.framing {
            Framing::LineFeed => text(&batch.bytes).lines().collect(),
            Framing::Bare => batch.values().map(|value| text(value.unwrap())).collect(),
        };
        let read = |(number, line): (u64, &str)| {
            let Letter {
                value,
                key,
                refusals,
            } = serde_json::from_str(line).unwrap_or_else(|_| Letter {
                value: line.to_owned(),
                key: None,
                refusals: Vec::new(),
            });
            let refused_by: Vec<_> = refusals.into_iter().map(|refusal| refusal.sink).collect();
            if value.starts_with('{') && plan.routing.is_none() {
                return Self {
                    refused_by,
                    changed: value.contains('!'),
                    json: value,
                    key,
                    ..Self::new(&batch.split, number)
                };
            }
            let record = Self::plain(id_in(&value));
            // A dead letter that no sink got holds the input of the steps.
            let number = if refused_by == [None] {
                plan.first_output(&record.split, record.number)
            } else {
                record.number
            };
            Self {
                number,
                refused_by,
                ..record
            }
        };
        (batch.first..).zip(lines).map(read).collect()
    }

    /// The inverse of [`Record::id`].
    pub(crate) fn plain(line: &str) -> Self {
        let (name, rest) = line.trim_end().rsplit_once(':').unwrap();
        Self {
            changed: rest.ends_with('!'),
            ..Self::new(
                &split(name),
                rest.trim_end_matches(['.', '!']).parse().unwrap(),
            )
        }
    }
}

/// A dead letter, as far as it matters here.
#[derive(serde::Deserialize)]
struct Letter {
    value: String,
    key: Option<String>,
    refusals: Vec<Refusal>,
}

#[derive(serde::Deserialize)]
struct Refusal {
    sink: Option<SinkId>,
}

/// Why a split cannot be opened there.
#[derive(Debug)]
pub(crate) struct SourceChanged(pub(crate) String);

impl Records {
    pub(crate) fn new(lengths: BTreeMap<SplitId, u64>, undecodable_one_in: u64) -> Self {
        Self {
            lengths,
            undecodable_one_in,
            changed: None,
        }
    }

    pub(crate) fn splits(&self) -> Vec<SplitId> {
        self.lengths.keys().cloned().collect()
    }

    /// Makes a range read differently until it is restored.
    pub(crate) fn change(&mut self, split: SplitId, from: u64, to: u64) {
        self.changed = Some((split, from, to));
    }

    pub(crate) fn restore(&mut self) {
        self.changed = None;
    }

    fn record(&self, split: &SplitId, number: u64) -> Record {
        let changed = self
            .changed
            .as_ref()
            .is_some_and(|(of, from, to)| of == split && (*from..*to).contains(&number));
        Record {
            changed,
            ..Record::new(split, number)
        }
    }

    fn decodes(&self, record: &Record) -> bool {
        !record.is_one_in(self.undecodable_one_in, "source")
    }

    /// Opens a split where reading goes on. What was read before must still be there.
    pub(crate) fn open(
        &self,
        split: &SplitId,
        from: Option<&Position>,
    ) -> Result<Reader, SourceChanged> {
        let Some(from) = from else {
            return Ok(Reader::at(split, 0));
        };
        let next = record_at(from);
        let before = (next.saturating_sub(LOOKS_BACK)..next)
            .map(|number| self.record(split, number))
            .collect();
        let reader = Reader {
            split: split.clone(),
            next,
            before,
            past_end: is_past_end(from),
        };
        if reader.position() == *from {
            Ok(reader)
        } else {
            Err(SourceChanged(format!(
                "split {split} has changed before record {next}"
            )))
        }
    }
}

/// The number of the input record that a position is before.
pub(crate) fn record_at(position: &Position) -> u64 {
    String::from_utf8_lossy(&of_source(position).0)
        .split(' ')
        .next()
        .and_then(|number| number.parse().ok())
        .unwrap_or_default()
}

pub(crate) fn is_past_end(position: &Position) -> bool {
    of_source(position).0.ends_with(PAST_END.as_bytes())
}

/// Reads one split.
#[derive(Clone, Debug)]
pub(crate) struct Reader {
    split: SplitId,
    next: u64,
    /// The last records before that, as they were read.
    before: VecDeque<Record>,
    /// Behind the trailer, which is no record: reading past it moves the position and gives
    /// nothing.
    past_end: bool,
}

/// What a read found.
#[derive(Clone, Debug)]
pub(crate) enum Reading {
    Batch(Vec<Record>),
    /// One record that cannot be decoded.
    Undecodable(Record),
    End,
}

impl Reader {
    /// At a record, whatever lies before it.
    pub(crate) fn at(split: &SplitId, next: u64) -> Self {
        Self {
            split: split.clone(),
            next,
            before: VecDeque::new(),
            past_end: false,
        }
    }

    pub(crate) fn next(&self) -> u64 {
        self.next
    }

    pub(crate) fn position(&self) -> Position {
        let before: String = self.before.iter().map(Record::id).collect();
        let hash = Hash::of(before.as_bytes()).to_string();
        let end = if self.past_end { PAST_END } else { "" };
        Position(
            format!("{} {} {end}", self.next, hash.get(..8).unwrap_or_default())
                .into_bytes()
                .into(),
        )
    }

    pub(crate) fn read(&mut self, records: &Records, most: u64) -> Reading {
        let end = records
            .lengths
            .get(&self.split)
            .copied()
            .unwrap_or_default();
        if self.next < end {
            let to = end.min(self.next + most.max(1));
            let mut batch: Vec<Record> = (self.next..to)
                .map(|number| records.record(&self.split, number))
                .collect();
            let decodable = batch
                .iter()
                .take_while(|record| records.decodes(record))
                .count();
            batch.truncate(decodable.max(1));
            self.next += batch.len() as u64;
            self.before.extend(batch.iter().cloned());
            while self.before.len() > LOOKS_BACK as usize {
                self.before.pop_front();
            }
            return match batch.pop() {
                Some(undecodable) if decodable == 0 => Reading::Undecodable(undecodable),
                last => Reading::Batch(batch.into_iter().chain(last).collect()),
            };
        }
        self.past_end = true;
        Reading::End
    }
}
