//! The reasons why a copy may differ from its source, and the rules by which the host adds one.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use weir_protocol::{PipelineId, SinkId};

use super::SchemaHistory;

const INCOMPLETE: &str = "it is incomplete until the snapshot of `weir resync` has arrived";
const RETURNED: &str = "the source has returned to an earlier schema, which is harmless if that was \
                        a repeat of older events, or a second writer that lags behind";

/// A reason why a sink's copy may differ from its source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Doubt {
    /// The sink that keeps the copy.
    pub sink: SinkId,
    /// The sink's table, if the pipeline has `route`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<String>,
    /// The source's column, or `None` if the reason concerns the whole table.
    pub column: Option<String>,
    /// The reason, as a clause without a full stop.
    pub reason: String,
    /// What has raised the doubt.
    #[serde(default)]
    pub origin: DoubtOrigin,
}

/// What has raised a doubt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DoubtOrigin {
    /// A change of the events' schema.
    #[default]
    Migration,
    /// `weir resync`, whose snapshot has not arrived yet.
    Resync,
    /// Events that do not show all that has happened to the table.
    Events,
    /// A truncate, which Weir has begun to carry out or which a schema change topic has shown.
    Truncate,
    /// `weir compare`, which has found or fixed rows that differ.
    Comparison,
}

/// What `weir compare` has found out about one copy.
pub struct Comparison {
    /// The sink that keeps the copy.
    pub sink: SinkId,
    /// When the comparison has begun, in milliseconds since 1970.
    pub began_at: i64,
    /// How the rows differ, as a clause, or `None` if all are equal in `columns`.
    pub difference: Option<String>,
    /// The source's columns that were compared.
    pub columns: Vec<String>,
    /// Whether those are all that the copy should have.
    pub has_all_columns: bool,
}

impl std::fmt::Display for Doubt {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "the copy of sink {} may differ from its source",
            self.sink
        )?;
        if let Some(column) = &self.column {
            write!(f, " in the column {column:?}")?;
        }
        write!(f, ": {}", self.reason)
    }
}

impl Doubt {
    /// A schema change topic is read ahead, so the statement behind a doubt may follow the truncate.
    pub(super) fn outlasts_truncate(&self) -> bool {
        self.origin == DoubtOrigin::Events
    }

    /// What the operator can do about it. Backticks mark commands.
    pub fn advice(&self, pipeline: &PipelineId) -> String {
        let pipeline = match &self.table {
            Some(table) => format!("{pipeline} --table={table}"),
            None => pipeline.to_string(),
        };
        match self.origin {
            DoubtOrigin::Comparison => format!(
                "To correct the rows that differ, run `weir compare {pipeline} --fix`. To load the \
                 table again from a new snapshot, run `weir resync {pipeline}`"
            ),
            DoubtOrigin::Migration | DoubtOrigin::Events | DoubtOrigin::Truncate => format!(
                "To check and correct it, run `weir compare {pipeline} --fix`. To load the table \
                 again from a new snapshot, run `weir resync {pipeline}`. If you have checked or \
                 corrected it yourself, run `weir migration {pipeline} --clear`"
            ),
            DoubtOrigin::Resync => format!(
                "Send Debezium the signal that `weir resync` has printed. If the source's table is \
                 empty, or the events do not mark the snapshot's end, run `weir compare \
                 {pipeline}` or `weir migration {pipeline} --clear` once the snapshot has arrived"
            ),
        }
    }
}

impl SchemaHistory {
    /// All reasons why a copy may differ from its source.
    pub fn doubts(&self) -> Vec<Doubt> {
        let mut all = Vec::new();
        for (table, history) in self.all_tables() {
            all.extend(history.own_doubts().map(|doubt| Doubt {
                table: (!table.is_empty()).then(|| table.to_owned()),
                ..doubt
            }));
        }
        all
    }

    fn own_doubts(&self) -> impl Iterator<Item = Doubt> {
        let incomplete = self
            .resync
            .iter()
            .flat_map(|resync| &resync.sinks)
            .map(|sink| Doubt {
                sink: sink.clone(),
                table: None,
                column: None,
                reason: INCOMPLETE.to_owned(),
                origin: DoubtOrigin::Resync,
            });
        incomplete.chain(self.doubts.iter().cloned())
    }

    /// Forgets the doubts about these columns, or all doubts if no column is named. An interrupted
    /// resync stays.
    pub fn clear_doubts(&mut self, columns: &[String]) {
        self.doubts.retain(|doubt| {
            !columns.is_empty()
                && doubt
                    .column
                    .as_ref()
                    .is_none_or(|own| !columns.contains(own))
        });
        self.later_doubts.retain(|_, _| !columns.is_empty());
        self.resync
            .take_if(|resync| columns.is_empty() && resync.has_offsets);
        for history in self.tables.values_mut() {
            history.clear_doubts(columns);
        }
    }

    /// When a comparison has last found each sink's copy equal, in milliseconds since 1970.
    pub fn equal_at(&self) -> BTreeMap<SinkId, i64> {
        let all = self.all_tables().flat_map(|(_, history)| &history.equal_at);
        all.map(|(sink, at)| (sink.clone(), *at)).collect()
    }

    /// Records a comparison of this table. `before` is the table's history when the comparison began.
    /// Only the doubts of that time can be cleared, because the comparison has not seen the causes of
    /// later ones.
    pub fn record_comparison(&mut self, before: &Self, comparison: Comparison) {
        let sink = comparison.sink;
        let is_equal = comparison.difference.is_none() && self.count == before.count;
        let is_proven = is_equal && comparison.has_all_columns;
        let is_disproved = |doubt: &Doubt| match &doubt.column {
            _ if doubt.origin == DoubtOrigin::Comparison => true,
            _ if !before.doubts.contains(doubt) => false,
            Some(column) => is_proven || (is_equal && comparison.columns.contains(column)),
            None => is_proven,
        };
        self.doubts
            .retain(|doubt| doubt.sink != sink || !is_disproved(doubt));
        if is_proven && self.resynced_after == before.resynced_after {
            if let Some(resync) = self.resync.as_mut().filter(|it| it.has_offsets) {
                resync.sinks.retain(|own| *own != sink);
            }
            self.resync
                .take_if(|it| it.has_offsets && it.sinks.is_empty());
            self.equal_at.insert(sink.clone(), comparison.began_at);
        }
        self.doubts
            .extend(comparison.difference.map(|reason| Doubt {
                sink,
                table: None,
                column: None,
                reason,
                origin: DoubtOrigin::Comparison,
            }));
    }

    /// Doubts the whole table of each sink. The newest reason of an origin replaces an older one, so
    /// that their number stays small.
    pub(crate) fn doubt_table(&mut self, sinks: &[SinkId], origin: DoubtOrigin, reason: &str) {
        self.doubts
            .retain(|it| it.origin != origin || !sinks.contains(&it.sink));
        self.doubts.extend(sinks.iter().map(|sink| Doubt {
            sink: sink.clone(),
            table: None,
            column: None,
            reason: reason.to_owned(),
            origin,
        }));
    }

    /// Doubts each column that was converted after the schema of a record that arrives now.
    pub(super) fn doubt_unconverted(&mut self, sinks: &[SinkId], version: u32) {
        for sink in sinks {
            let converted = Vec::from_iter(
                self.later(sink, version)
                    .flat_map(|it| it.converted.clone()),
            );
            for field in converted {
                let reason = "records from before the change of its type have arrived after that \
                              change, with values that nobody has converted";
                self.doubt(std::slice::from_ref(sink), &field, reason);
            }
        }
    }

    /// A partition has returned from the schema `from` to the known schema `to`. That is either no
    /// migration, or one that has undone an earlier one. Doubts what the latter would leave wrong.
    pub(super) fn doubt_return(&mut self, sinks: &[SinkId], from: u32, to: u32) {
        let (Some(from), Some(to)) = (self.version(from), self.version(to)) else {
            return;
        };
        let mut doubts = Vec::new();
        for field in to.schema.differences(&from.schema) {
            if to.schema.has(&field) {
                let reason = format!("{RETURNED}. Otherwise the older rows have outdated values");
                doubts.push((field, reason));
            } else if let Some(before) = from.schema.predecessor_of_same_type(&field) {
                let reason = format!(
                    "{RETURNED}, or if it has only dropped {field:?}. But it may have dropped \
                     {before:?}, and renamed {field:?} to {before:?}"
                );
                doubts.push((before.to_owned(), reason));
            }
        }
        for (field, reason) in doubts {
            self.doubt(sinks, &field, &reason);
        }
    }

    /// Adds a doubt about a column for each sink that has none about it.
    pub(super) fn doubt(&mut self, sinks: &[SinkId], column: &str, reason: &str) {
        for sink in sinks {
            let is_same =
                |doubt: &Doubt| doubt.sink == *sink && doubt.column.as_deref() == Some(column);
            if !self.doubts.iter().any(is_same) {
                self.doubts.push(Doubt {
                    sink: sink.clone(),
                    table: None,
                    column: Some(column.to_owned()),
                    reason: reason.to_owned(),
                    origin: DoubtOrigin::Migration,
                });
            }
        }
    }
}
