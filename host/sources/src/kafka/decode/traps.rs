//! Notices records that may give wrong values, although they can be decoded. Each kind of such
//! records stops the pipeline once for each topic, with a question.

use std::collections::BTreeSet;
use std::sync::{Mutex, OnceLock, PoisonError};

use weir_formats::changes::looks_invented;
use weir_formats::decode::Datum;
use weir_formats::decode::changes::Shaping;
use weir_formats::json;
use weir_protocol::question::{ACCEPT, AnsweredEvents, Question};
use weir_records::source::SourceError;

use crate::kafka::codes;
use crate::kafka::config::KafkaSourceConfig;

/// What the readers of a generation have noticed.
#[derive(Debug)]
pub(crate) struct Traps {
    seen: Mutex<BTreeSet<String>>,
    answers: Option<AnsweredEvents>,
    unanswered: OnceLock<SourceError>,
}

impl Traps {
    pub(super) fn new(config: &KafkaSourceConfig) -> Self {
        Self {
            seen: Mutex::default(),
            answers: config.answers.clone(),
            unanswered: OnceLock::new(),
        }
    }

    /// Notes a suspect record. `event` names its kind and its topic.
    pub(crate) fn suspect(&self, event: String, message: String) {
        match &self.answers {
            Some(answers) if answers.covers(&event) => {}
            Some(_) => {
                let effect = "Weir delivers all such records of this topic as they are.";
                let question = Question::about([event]).choice(ACCEPT, effect);
                self.unanswered
                    .get_or_init(|| SourceError::stop(codes::SUSPECT, message).asking(question));
            }
            None if self.is_new(&event) => tracing::warn!("a run asks about this: {message}"),
            None => {}
        }
    }

    /// Fails once any reader has met a suspect record without an answer. Call this after each first
    /// read, before its records are passed on.
    pub(crate) fn check(&self) -> Result<(), SourceError> {
        self.unanswered.get().cloned().map_or(Ok(()), Err)
    }

    /// True only at the first call with this name.
    pub(super) fn is_new(&self, name: &str) -> bool {
        self.seen
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(name.to_owned())
    }

    /// By default, Confluent's converter for Protobuf cannot write NULL.
    pub(super) fn check_nulls(&self, topic: &str, value: Datum<'_>) {
        if matches!(value, Datum::Protobuf(message, _) if message.loses_nulls()) {
            let message = format!(
                "the Protobuf schema in topic {topic} has no optional fields, so NULL arrives as \
                 0 or as empty text. Set `value.converter.optional.for.nullables=true` in the \
                 connector"
            );
            self.suspect(format!("nulls of {topic}"), message);
        }
    }

    /// Debezium's router tells the rows of shards apart by a field that only their key has.
    pub(super) fn check_key(&self, topic: &str, key: &[u8], row: &[u8], shaping: &Shaping) {
        let given: BTreeSet<_> = json::members(row)
            .into_iter()
            .flatten()
            .map(|(name, _)| name)
            .collect();
        let lost = json::members(key).into_iter().flatten().find(|(name, _)| {
            shaping
                .name(name)
                .is_some_and(|name| !given.contains(&*name))
        });
        if let Some((name, _)) = lost {
            let message = format!(
                "the record keys in topic {topic} have the field {name:?}, but the rows do not, \
                 so different rows can overwrite each other in the target. Set `whole_key: true` \
                 at the source, and make that field part of the target's primary key"
            );
            self.suspect(format!("key field {name} of {topic}"), message);
        }
    }

    /// For a delete whose tombstone is skipped, so that only its old row can find the stored one.
    pub(super) fn check_delete(&self, topic: &str, row: &[u8]) {
        let zero = json::members(row)
            .into_iter()
            .flatten()
            .find(|(_, written)| looks_invented(written.as_bytes()));
        if let Some((name, _)) = zero {
            let message = format!(
                "a delete in topic {topic} has a zero in {name:?}, which Debezium may have \
                 invented because it lacks the old value. If that field is part of the target's \
                 primary key, the delete can miss a row. If the source database is PostgreSQL, \
                 run `ALTER TABLE … REPLICA IDENTITY FULL` there"
            );
            self.suspect(format!("zeros in deletes of {topic}"), message);
        }
    }

    /// For an update without its old row. Returns whether one of the lists is null.
    pub(super) fn check_lists(
        &self,
        topic: &str,
        lists: &[&str],
        row: &[u8],
        shaping: &Shaping,
    ) -> bool {
        let is_list = |name: &str| {
            lists
                .iter()
                .any(|list| shaping.name(list).is_some_and(|list| list == name))
        };
        let Some((name, _)) = json::members(row)
            .into_iter()
            .flatten()
            .find(|(name, written)| *written == "null" && is_list(name))
        else {
            return false;
        };
        let message = format!(
            "an update in topic {topic} sets the list {name:?} to null. Debezium also sends null \
             for a large list or vector that has not changed, and the target then loses the \
             value. Run `ALTER TABLE … REPLICA IDENTITY FULL` in the source database"
        );
        self.suspect(format!("null lists of {topic}"), message);
        true
    }
}
