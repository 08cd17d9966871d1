//! The reasons why a copy may differ from its source, and the rules by which the host adds one.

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
    /// What the operator can do about it. Backticks mark commands.
    pub fn advice(&self, pipeline: &PipelineId) -> String {
        let pipeline = match &self.table {
            Some(table) => format!("{pipeline} --table={table}"),
            None => pipeline.to_string(),
        };
        match self.column {
            Some(_) => format!(
                "To load the table again from a new snapshot, run `weir resync {pipeline}`. If you \
                 have checked or corrected the column, run `weir migration {pipeline} --clear`"
            ),
            None => format!(
                "Send Debezium the signal that `weir resync` has printed. If the source's table is \
                 empty, or the events do not mark the snapshot's end, run `weir migration \
                 {pipeline} --clear` once the snapshot has arrived"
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
        self.resync
            .take_if(|resync| columns.is_empty() && resync.has_offsets);
        for history in self.tables.values_mut() {
            history.clear_doubts(columns);
        }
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
                });
            }
        }
    }
}
