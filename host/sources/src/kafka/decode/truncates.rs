//! Decides what becomes of a truncate event: a question, a mark, or a wait until the pipeline has
//! emptied the copies. docs/internals/design/comparisons.md has the sequences.

use std::collections::BTreeSet;
use std::sync::{Mutex, OnceLock};

use weir_protocol::question::{Question, SKIP};
use weir_records::migration::{CopiedTables, CopyMark, WaitingTruncate};
use weir_records::source::SourceError;

use super::Decoder;
use super::convert::Refusal;
use super::halt::Halt;
use super::tables::SourceTable;
use crate::kafka::codes;
use crate::kafka::config::KafkaSourceConfig;
use crate::kafka::config::changes::TruncateAnswer;
use crate::kafka::position::KafkaPosition;
use crate::tasks::lock;

/// The choice that empties the copies.
const APPLY: &str = "apply";

/// What the readers of a generation need to know about truncates, and have met.
#[derive(Debug, Default)]
pub(crate) struct Truncates {
    /// Absent on Flink, and in a command.
    pub(crate) copies: Mutex<Option<CopiedTables>>,
    /// The topics that have only one partition.
    pub(crate) ordered_topics: Mutex<BTreeSet<String>>,
    /// The first truncate before which a reader waits, and its place.
    pub(crate) waiting: OnceLock<(KafkaPosition, WaitingTruncate)>,
}

impl Decoder {
    /// Judges the truncate at `place`, which is read for the first time. `version` is its own.
    pub(super) fn truncate(
        &self,
        config: &KafkaSourceConfig,
        place: &KafkaPosition,
        version: Option<i64>,
        source: SourceTable,
    ) -> Refusal {
        let table = config.routing.as_ref().map_or("", |_| &source.name);
        let event = format!("truncate in {}", place.in_event());
        let copies = lock(&self.truncates.copies).clone();
        let last_applied = copies.as_ref().and_then(|all| all.get(table));
        if last_applied.is_some_and(|last| last.as_ref() == Some(&event)) {
            return Refusal::Skip(None);
        }
        // A later row of another partition may already be in the copy, and an earlier one may follow.
        let is_ordered = lock(&self.truncates.ordered_topics).contains(&place.partition.topic);
        let can_apply = last_applied.is_some() && is_ordered;
        let remedy = remedy(config, version, table, copies.is_some());
        let answer = config.answers.as_ref().and_then(|all| all.choice(&event));
        match (answer, config.truncates) {
            (Some(APPLY), _) | (None, TruncateAnswer::Apply) if can_apply => {
                let waiting = WaitingTruncate {
                    table: table.to_owned(),
                    event,
                    source_time: source.time,
                    is_reached: false,
                };
                self.truncates
                    .waiting
                    .get_or_init(|| (place.clone(), waiting));
                Refusal::Halt(Halt::Truncate)
            }
            (None, TruncateAnswer::Ask) => {
                let mut question = Question::about([event]);
                if can_apply {
                    let effect = "Weir removes all rows from the copies, and continues. With \
                                  `truncates: apply` in the source, it does so without asking.";
                    question = question.choice(APPLY, effect);
                }
                let effect =
                    format!("Weir continues, and the copies keep the truncated rows. {remedy}.");
                let message = format!("{place}: the table was truncated");
                let error = SourceError::stop(codes::CHANGE_TRUNCATE, message);
                Refusal::Halt(Halt::Stop(error.asking(question.choice(SKIP, effect))))
            }
            _ => {
                self.gaps.mark(CopyMark {
                    reason: format!("the source has truncated the table at {place}"),
                    names: Some(vec![source.name]),
                    ..CopyMark::default()
                });
                Refusal::Skip(Some(format!(
                    "{place}: skipping a truncate event. {remedy}"
                )))
            }
        }
    }
}

/// How to remove the truncated rows from a copy. Only a pipeline that `has_ledger` can be compared.
fn remedy(
    config: &KafkaSourceConfig,
    version: Option<i64>,
    table: &str,
    has_ledger: bool,
) -> String {
    let version = version.filter(|_| !config.has_automatic_version);
    let place = match table {
        "" => "in each target".to_owned(),
        table => format!("on the copies of the table {table:?}"),
    };
    let step = match config.metadata.version.as_deref().zip(version) {
        Some((field, version)) => format!("run `DELETE FROM … WHERE {field} < {version}` {place}"),
        None if has_ledger => "run `weir compare --fix` or `weir resync`".to_owned(),
        None => "empty the targets' tables, and let Debezium take a new snapshot".to_owned(),
    };
    format!("Once the pipeline has caught up, {step}")
}
