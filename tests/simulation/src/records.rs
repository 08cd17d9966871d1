//! Made-up records, as a source reads them and as a sink gets them. A split is read in order, and a
//! position knows what lies before it, so that bytes that have changed are noticed at the next
//! open.

use std::collections::{BTreeMap, VecDeque};

use weir_protocol::{Hash, Position, SinkId, SplitId};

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
}

impl Record {
    /// Selects one record in `one_in`. The same record and reason always give the same answer.
    pub(crate) fn is_one_in(&self, one_in: u64, reason: &str) -> bool {
        let sum = reason.bytes().chain(self.split.as_str().bytes()).map(u64::from).sum::<u64>() + self.number;
        one_in > 0 && sum.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(17).is_multiple_of(one_in)
    }

    /// As it stands in the source, with its line feed.
    pub(crate) fn bytes(&self) -> String {
        format!("{}:{}{}\n", self.split, self.number, if self.changed { '!' } else { '.' })
    }
}

impl Record {
    /// From what a sink gets: a line of the source, or a dead letter.
    pub(crate) fn read(line: &str) -> Self {
        match serde_json::from_str::<Letter>(line) {
            Ok(letter) => {
                let refused_by = letter.refusals.into_iter().map(|refusal| refusal.sink).collect();
                Self { refused_by, ..Self::plain(&letter.value) }
            }
            Err(_) => Self::plain(line),
        }
    }

    fn plain(line: &str) -> Self {
        let (split, rest) = line.trim_end().rsplit_once(':').unwrap();
        let number = rest.trim_end_matches(['.', '!']).parse().unwrap();
        Self { split: SplitId::try_from(split.to_owned()).unwrap(), number, changed: rest.ends_with('!'), refused_by: Vec::new() }
    }
}

/// A dead letter, as far as it matters here.
#[derive(serde::Deserialize)]
struct Letter {
    value: String,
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
        Self { lengths, undecodable_one_in, changed: None }
    }

    pub(crate) fn splits(&self) -> Vec<SplitId> {
        self.lengths.keys().cloned().collect()
    }

    pub(crate) fn lengths(&self) -> &BTreeMap<SplitId, u64> {
        &self.lengths
    }

    /// Makes a range read differently until it is restored.
    pub(crate) fn change(&mut self, split: SplitId, from: u64, to: u64) {
        self.changed = Some((split, from, to));
    }

    pub(crate) fn restore(&mut self) {
        self.changed = None;
    }

    fn record(&self, split: &SplitId, number: u64) -> Record {
        let changed = self.changed.as_ref().is_some_and(|(of, from, to)| of == split && (*from..*to).contains(&number));
        Record { split: split.clone(), number, changed, refused_by: Vec::new() }
    }

    fn decodes(&self, record: &Record) -> bool {
        !record.is_one_in(self.undecodable_one_in, "source")
    }

    /// Opens a split where reading goes on. What was read before must still be there.
    pub(crate) fn open(&self, split: &SplitId, from: Option<&Position>) -> Result<Reader, SourceChanged> {
        let Some(from) = from else { return Ok(Reader::at(split, 0)) };
        let next = record_at(from);
        let before = (next.saturating_sub(LOOKS_BACK)..next).map(|number| self.record(split, number)).collect();
        let past_end = from.0.windows(PAST_END.len()).any(|part| part == PAST_END.as_bytes());
        let reader = Reader { split: split.clone(), next, before, past_end };
        if reader.position() == *from { Ok(reader) } else { Err(SourceChanged(format!("split {split} has changed before record {next}"))) }
    }
}

/// The number of the record that a position is before.
pub(crate) fn record_at(position: &Position) -> u64 {
    String::from_utf8_lossy(&position.0).split(' ').next().and_then(|number| number.parse().ok()).unwrap_or_default()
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
        Self { split: split.clone(), next, before: VecDeque::new(), past_end: false }
    }

    pub(crate) fn next(&self) -> u64 {
        self.next
    }

    pub(crate) fn position(&self) -> Position {
        let before: String = self.before.iter().map(Record::bytes).collect();
        let hash = Hash::of(before.as_bytes()).to_string();
        let end = if self.past_end { PAST_END } else { "" };
        Position(format!("{} {} {end}", self.next, hash.get(..8).unwrap_or_default()).into_bytes())
    }

    pub(crate) fn read(&mut self, records: &Records, most: u64) -> Reading {
        let end = records.lengths.get(&self.split).copied().unwrap_or_default();
        if self.next < end {
            let to = end.min(self.next + most.max(1));
            let mut batch: Vec<Record> = (self.next..to).map(|number| records.record(&self.split, number)).collect();
            let decodable = batch.iter().take_while(|record| records.decodes(record)).count();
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
