//! Describes a played history for the report.

use weir_records::secrets::hide;
use weir_records::text::clean_line;

use super::records::{self, TestRecord};
use super::{Action, Epoch};
use crate::bench::TestBench;

/// How much of a record or a reason a line shows, in bytes.
const SHOWN_BYTES: usize = 240;
/// The most records of one batch, and the most rejections of one attempt, that are listed.
const SHOWN_RECORDS: usize = 6;
/// The most lines of a transcript. It keeps the last ones, which lead to the failure.
const SHOWN_LINES: usize = 60;

/// The lines that describe a history, in the order of its events.
#[derive(Debug, Default)]
pub(super) struct Transcript(Vec<String>);

impl Transcript {
    pub(super) fn begin_epoch(&mut self, number: usize, epoch: &Epoch) {
        let mut line = format!("epoch {number}, by writer {}", epoch.writer + 1);
        if epoch.is_new_instance {
            line += " in a new instance";
        }
        if epoch.has_new_column {
            line += ", with a new column";
        }
        self.0.push(line);
    }

    /// Lists the batches of these records. Of a long batch, it shows the ends, and the first
    /// records that the target refuses.
    pub(super) fn list(&mut self, bench: &TestBench, records: &[TestRecord]) {
        for batch in records::runs(bench, records) {
            let count = batch.len();
            self.note(&format!("a batch of {count}:"));
            let is_shown = |(index, record): &(usize, &TestRecord)| {
                let is_at_an_end = *index == 0 || index + 1 == count;
                count <= SHOWN_RECORDS || is_at_an_end || record.action == Action::Refused
            };
            let mut shown = 0;
            for (_, record) in batch
                .iter()
                .enumerate()
                .filter(is_shown)
                .take(SHOWN_RECORDS)
            {
                self.0.push(format!("    {}", Self::name(record)));
                shown += 1;
            }
            if shown < count {
                self.0.push(format!("    and {} more", count - shown));
            }
        }
    }

    /// Lists the plugin's rejections. Each has a position in `records`.
    pub(super) fn rejections(&mut self, records: &[TestRecord], rejected: &[(usize, String)]) {
        for (position, reason) in rejected.iter().take(SHOWN_RECORDS) {
            if let Some(TestRecord { number, .. }) = records.get(*position) {
                self.note(&format!("the plugin rejected record {number}: {reason}"));
            }
        }
    }

    pub(super) fn note(&mut self, text: &str) {
        self.0.push(format!("  {}", shown(text)));
    }

    /// A record's number in its split, and its value.
    pub(super) fn name(record: &TestRecord) -> String {
        if record.action == Action::Null {
            return format!("record {}, which is null", record.number);
        }
        let value = shown(&String::from_utf8_lossy(&record.bytes));
        format!("record {}, `{value}`", record.number)
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let hidden = self.0.len().saturating_sub(SHOWN_LINES);
        let gap = (hidden > 0).then(|| format!("({hidden} earlier lines are left out)"));
        let last = self.0.iter().skip(hidden).cloned();
        gap.into_iter().chain(last).collect()
    }
}

fn shown(text: &str) -> String {
    clean_line(&hide(text), SHOWN_BYTES)
}
