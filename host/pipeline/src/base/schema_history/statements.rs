//! What a table's history keeps of the source's statements: how far Weir has read Debezium's schema
//! change topics, and the last truncate that it has carried out.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use weir_protocol::question::AnsweredEvents;
use weir_protocol::{Epoch, SinkId};
use weir_records::migration::{CopyMark, LoggedStatement, WaitingTruncate};

use super::{DoubtOrigin, SchemaHistory};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct ReadStatements {
    /// Whether the history has got the statements that are older than itself. Those ask no question.
    has_older_ones: bool,
    /// The time of the last resync, which has made all earlier statements irrelevant.
    since_ms: Option<i64>,
    /// The offset of the last statement about the table, in each schema change topic.
    last_offsets: BTreeMap<String, u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AppliedTruncate {
    /// Absent after a rewind, because the sinks must then carry the truncate out again.
    event: Option<String>,
    source_time: Option<i64>,
    /// The last epoch before it.
    pub(super) after: Epoch,
}

impl ReadStatements {
    pub(super) fn since(now_ms: i64) -> Self {
        Self {
            since_ms: Some(now_ms),
            ..Self::default()
        }
    }
}

impl SchemaHistory {
    /// Whether a statement from a schema change topic needs no doubt, or already had one.
    pub(crate) fn has_passed(&self, statement: &LoggedStatement) -> bool {
        let ReadStatements {
            since_ms,
            last_offsets,
            ..
        } = &self.statements;
        let last_truncate = self.truncate.as_ref().and_then(|it| it.source_time);
        last_offsets.get(&statement.topic) >= Some(&statement.offset)
            || Some(statement.timestamp) < *since_ms
            || statement
                .truncated_at
                .is_some_and(|time| Some(time) <= last_truncate)
    }

    /// Doubts the copies for a source's mark. Returns true if the pipeline must ask about it.
    pub(crate) fn take_mark(
        &mut self,
        sinks: &[SinkId],
        mark: &CopyMark,
        answers: &AnsweredEvents,
    ) -> bool {
        let origin = match mark.logged.as_ref().and_then(|it| it.truncated_at) {
            Some(_) => DoubtOrigin::Truncate,
            None => DoubtOrigin::Events,
        };
        self.doubt_table(sinks, origin, &mark.reason);
        let is_open = mark
            .event
            .as_ref()
            .is_some_and(|event| !answers.covers(event));
        let asks = is_open && (mark.logged.is_none() || self.statements.has_older_ones);
        if let Some(logged) = mark.logged.as_ref().filter(|_| !asks) {
            self.statements
                .last_offsets
                .insert(logged.topic.clone(), logged.offset);
        }
        asks
    }

    pub(crate) fn has_older_statements(&self) -> bool {
        self.statements.has_older_ones
    }

    /// Notes that the source has reported all statements so far.
    pub(crate) fn note_older_statements(&mut self) {
        self.statements.has_older_ones = true;
    }

    /// The event of the last truncate, which the source must pass.
    pub(crate) fn applied_truncate(&self) -> Option<String> {
        self.truncate.as_ref()?.event.clone()
    }

    /// Records a truncate after the epoch `after`. The copies of the `emptied` sinks are equal now.
    pub(crate) fn note_truncate(
        &mut self,
        truncate: WaitingTruncate,
        emptied: &[SinkId],
        after: Epoch,
    ) {
        self.doubts
            .retain(|doubt| !emptied.contains(&doubt.sink) || doubt.outlasts_truncate());
        self.truncate = Some(AppliedTruncate {
            event: Some(truncate.event),
            source_time: truncate.source_time,
            after,
        });
    }

    /// Lets each table meet its last truncate again, after a rewind. Returns whether any had one.
    pub(crate) fn forget_truncates(&mut self) -> bool {
        let mut had_one = self
            .truncate
            .as_mut()
            .is_some_and(|it| it.event.take().is_some());
        for history in self.tables.values_mut() {
            had_one |= history.forget_truncates();
        }
        had_one
    }
}
