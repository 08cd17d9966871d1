//! Records at which reading cannot go on by itself, and the questions that pass them.

use weir_formats::decode::frame::SchemaId;
use weir_protocol::question::Question;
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
    /// The pipeline must first carry out a truncate.
    Truncate,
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

/// `what` says which field is missing.
pub(crate) fn incomplete(place: &KafkaPosition, what: &str) -> Halt {
    let message = format!(
        "{place}: {what}. Run `ALTER TABLE … REPLICA IDENTITY FULL` in the source database. If \
         the target is PostgreSQL or MySQL, `unchanged: omit` lets an update keep the stored \
         value. If no sink needs the field, list it under `omit`. To treat such changes as dead \
         letters, set `unchanged: reject`; then update their rows again, or run `weir compare --fix`"
    );
    Halt::Stop(SourceError::stop(codes::CHANGE_INCOMPLETE, message))
}
