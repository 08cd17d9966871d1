//! Records at which reading cannot go on by itself, and the entries of `abandon` that pass them.
//! Each entry has a colon, which no topic's name has.

use weir_formats::decode::frame::SchemaId;
use weir_records::source::SourceError;

use super::registry::Wanted;
use crate::kafka::codes;
use crate::kafka::position::{KafkaPosition, entry_for_place};

/// Why the next record is neither a row nor a dead letter.
#[derive(Debug)]
pub(crate) enum Halt {
    /// The registry must be asked first.
    NeedsSchema(Wanted),
    /// The same, only for a warning. The record is read also without an answer.
    WantsSchema(Wanted),
    Stop(SourceError),
}

pub(crate) fn entry_for_schema(id: SchemaId) -> String {
    format!("schema:{id}")
}

pub(super) fn entry_for_truncate(place: &KafkaPosition) -> String {
    format!("truncate:{}", entry_for_place(place))
}

pub(super) fn entry_for_incomplete(place: &KafkaPosition) -> String {
    format!("incomplete:{}", place.partition.topic)
}

/// How to remove the rows that a truncate has removed at the source. `version` has the name of that
/// field, and the truncate's own version. `table` is present if the pipeline has several.
pub(super) fn after_truncate(version: Option<(&str, i64)>, table: Option<&str>) -> String {
    match (version, table) {
        (Some((field, version)), Some(table)) => format!(
            "Once the pipeline has caught up, run `DELETE FROM … WHERE {field} < {version}` on \
             the copies of the table {table:?}"
        ),
        (None, Some(table)) => format!(
            "Once the pipeline has caught up, load the table {table:?} again with `weir resync \
             --table`"
        ),
        (Some((field, version)), None) => format!(
            "Once the pipeline has caught up, run `DELETE FROM … WHERE {field} < {version}` in \
             each target"
        ),
        (None, None) => {
            "Once the pipeline has caught up, empty the targets' tables, and let Debezium \
                 take a new snapshot"
                .to_owned()
        }
    }
}

pub(crate) fn truncate(
    place: &KafkaPosition,
    version: Option<(&str, i64)>,
    table: Option<&str>,
) -> Halt {
    let (entry, afterwards) = (entry_for_truncate(place), after_truncate(version, table));
    let message = format!(
        "{place}: the table was truncated. To continue, add `abandon: [{entry:?}]` to the source. \
         {afterwards}"
    );
    Halt::Stop(SourceError::stop(codes::CHANGE_TRUNCATE, message))
}

/// `what` says which field is missing.
pub(crate) fn incomplete(place: &KafkaPosition, what: &str) -> Halt {
    let message = format!(
        "{place}: {what}. Run `ALTER TABLE … REPLICA IDENTITY FULL` in the source database. If \
         the target is PostgreSQL or MySQL, `unchanged: omit` lets an update keep the stored \
         value. If no sink needs the field, list it under `omit`. To treat such changes as dead \
         letters, add `abandon: [{:?}]` to the source; then update their rows again, or take a \
         new snapshot",
        entry_for_incomplete(place)
    );
    Halt::Stop(SourceError::stop(codes::CHANGE_INCOMPLETE, message))
}
