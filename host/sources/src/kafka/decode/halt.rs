//! Records at which reading cannot go on by itself, and the questions that pass them.

use weir_formats::decode::frame::SchemaId;
use weir_protocol::question::{Question, SKIP};
use weir_records::source::SourceError;

use super::registry::Wanted;
use crate::kafka::codes;
use crate::kafka::position::KafkaPosition;

/// Why the next record is neither a row nor a dead letter.
#[derive(Debug)]
pub(crate) enum Halt {
    /// The registry must be asked first.
    NeedsSchema(Wanted),
    /// The same, only for a warning. The record is read also without an answer.
    WantsSchema(Wanted),
    Stop(SourceError),
}

/// The event that a schema cannot be used.
pub(crate) fn schema_event(id: SchemaId) -> String {
    format!("unusable schema {id}")
}

/// Adds the question to an error that says that a schema cannot be used.
pub(super) fn ask_about_schema(error: SourceError, id: SchemaId) -> SourceError {
    let unusable = [
        codes::REGISTRY_UNKNOWN_SCHEMA,
        codes::REGISTRY_BAD_SCHEMA,
        codes::REGISTRY_PROTOBUF,
    ];
    if !unusable.contains(&error.code) {
        return error;
    }
    let effect =
        "Each record with this schema becomes a dead letter. That needs a `dead_letter` sink.";
    error.asking(Question::about([schema_event(id)]).choice("reject", effect))
}

pub(super) fn truncate_event(place: &KafkaPosition) -> String {
    format!("truncate in {}", place.in_event())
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
    let effect = format!(
        "Weir continues, and the copies keep the truncated rows. {}.",
        after_truncate(version, table)
    );
    let error = SourceError::stop(
        codes::CHANGE_TRUNCATE,
        format!("{place}: the table was truncated"),
    );
    Halt::Stop(error.asking(Question::about([truncate_event(place)]).choice(SKIP, effect)))
}

/// `what` says which field is missing.
pub(crate) fn incomplete(place: &KafkaPosition, what: &str) -> Halt {
    let message = format!(
        "{place}: {what}. Run `ALTER TABLE … REPLICA IDENTITY FULL` in the source database. If \
         the target is PostgreSQL or MySQL, `unchanged: omit` lets an update keep the stored \
         value. If no sink needs the field, list it under `omit`. To treat such changes as dead \
         letters, set `unchanged: reject`; then update their rows again, or take a new snapshot"
    );
    Halt::Stop(SourceError::stop(codes::CHANGE_INCOMPLETE, message))
}
