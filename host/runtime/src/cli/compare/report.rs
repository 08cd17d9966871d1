//! The result for one copy, for people, for programs and for the ledger.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;
use weir_pipeline::schema_history::Comparison;
use weir_protocol::{PipelineId, SinkId};
use weir_records::text::clean_line;
use weir_rows::compare::{Difference, Differences, Plan};

use super::fix::FixedRows;
use super::scan::Found;

/// The most bytes of a line with names and keys from a table.
const MAX_LINE_BYTES: usize = 1000;

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Verdict {
    Equal,
    Different,
    /// No row differs, but some columns or rows could not be compared.
    Unproven,
}

/// The field names are keys of the JSON output.
#[derive(Serialize)]
pub(super) struct CopyReport {
    pipeline: PipelineId,
    sink: SinkId,
    source_table: String,
    copy_table: String,
    verdict: Verdict,
    rows: u64,
    #[serde(flatten)]
    differences: Differences,
    more_may_differ: bool,
    changing_rows: usize,
    may_still_arrive: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    fixed: Option<FixedRows>,
    not_compared: BTreeMap<String, String>,
    #[serde(skip)]
    began_at: i64,
    #[serde(skip)]
    compared: Vec<String>,
}

impl CopyReport {
    pub(super) fn new(
        (pipeline, sink): (&PipelineId, &SinkId),
        [source_table, copy_table]: [String; 2],
        plan: Plan,
        found: Found,
        fixed: Option<FixedRows>,
    ) -> Self {
        Self {
            pipeline: pipeline.clone(),
            sink: sink.clone(),
            source_table,
            copy_table,
            verdict: match found.differences.rows() {
                1.. => Verdict::Different,
                0 if found.changing > 0 || !plan.not_compared.is_empty() => Verdict::Unproven,
                0 => Verdict::Equal,
            },
            rows: found.rows,
            may_still_arrive: found.has_unknown_position && found.differences.rows() > 0,
            fixed,
            differences: found.differences,
            more_may_differ: found.has_more,
            changing_rows: found.changing,
            not_compared: plan.not_compared.into_iter().collect(),
            began_at: found.began_at,
            compared: plan.source.columns,
        }
    }

    pub(super) fn is_equal(&self) -> bool {
        self.verdict == Verdict::Equal
    }

    /// What the ledger should record. Rows that were never judged prove nothing.
    pub(super) fn comparison(&self) -> Option<Comparison> {
        let is_different = self.verdict == Verdict::Different;
        (is_different || self.changing_rows == 0).then(|| Comparison {
            sink: self.sink.clone(),
            began_at: self.began_at,
            difference: is_different.then(|| format!("`weir compare` has found {}", self.counts())),
            columns: self.compared.clone(),
            has_all_columns: self.not_compared.is_empty(),
        })
    }

    fn kinds(&self) -> impl Iterator<Item = (&str, &Difference)> {
        let Differences {
            missing,
            surplus,
            different,
            ..
        } = &self.differences;
        [
            ("missing", missing),
            ("surplus", surplus),
            ("different", different),
        ]
        .into_iter()
    }

    fn counts(&self) -> String {
        let counts = self.kinds().map(|(kind, it)| format!("{} {kind}", it.rows));
        let at_least = if self.more_may_differ {
            "at least "
        } else {
            ""
        };
        format!("{at_least}{} rows", Vec::from_iter(counts).join(", "))
    }
}

impl fmt::Display for CopyReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            pipeline,
            copy_table,
            source_table,
            rows,
            ..
        } = self;
        write!(f, "{pipeline}: {copy_table} of sink {} ", self.sink)?;
        match self.verdict {
            Verdict::Equal => write!(f, "equals {source_table} in all {rows} rows"),
            Verdict::Unproven => write!(
                f,
                "has no row that differs from {source_table}, but is not proven equal"
            ),
            Verdict::Different => write!(f, "differs from {source_table}: {}", self.counts()),
        }?;
        let mut line = |text: String| write!(f, "\n  {}", clean_line(&text, MAX_LINE_BYTES));
        let join = |all: &std::collections::BTreeSet<String>| {
            Vec::from_iter(all.iter().cloned()).join(", ")
        };
        if let Some(FixedRows { written, deleted }) =
            self.fixed.filter(|it| it.written + it.deleted > 0)
        {
            line(format!(
                "the fix has written {written} rows, and deleted {deleted}"
            ))?;
        }
        for (kind, difference) in self.kinds().filter(|(_, it)| it.rows > 0) {
            line(format!(
                "{kind}, for example: {}",
                join(&difference.examples)
            ))?;
        }
        if !self.differences.columns.is_empty() {
            line(format!(
                "the values differ in: {}",
                join(&self.differences.columns)
            ))?;
        }
        for (column, why) in &self.not_compared {
            line(format!(
                "the column {column:?} was not compared, because {why}"
            ))?;
        }
        if self.changing_rows > 0 {
            line(format!(
                "{} rows were not compared, because they kept changing",
                self.changing_rows
            ))?;
        }
        if self.may_still_arrive {
            line("no later event shows how far the producer has read the source's log. If it lags by \
                  more than `--delay`, these rows may still arrive".to_owned())?;
        }
        Ok(())
    }
}
