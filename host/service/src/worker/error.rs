//! The error of a failed request, which the worker sends in an `ERROR` frame.

use std::sync::Arc;
use std::time::Duration;

use weir_config::Report;
use weir_pipeline::codes::{INTERNAL, PART_REFUSED, SPOOL_FOLDER};
use weir_pipeline::stop::Stop;
use weir_protocol::question::Question;
use weir_protocol::{Code, SinkId};
use weir_records::codes::{PART_UNKNOWN, PLUGIN_BAD_DATA, PLUGIN_CONFLICT};
use weir_records::schema::Schema;
use weir_records::source::SourceError;
use weir_records::{Call, PluginError};

use crate::codes;

/// The advice after a sink has answered `bad-data`. A worker cannot re-read records, so it cannot
/// search for the bad one as a host does.
const BAD_DATA_REMEDY: &str = "Flink sends the same records again after each restart. Filter them \
                               before the sink, or let the target drop them, as Doris does with \
                               `max_filter_ratio`";
/// The advice after the target of a deferred sink has refused a part.
const REFUSED_PART_REMEDY: &str = "Flink sends the same records again after each restart. Filter \
                                   them before the sink, or lower the sink's size limits";

/// The advice after a part of a completed checkpoint was refused, and could not be set aside.
const WAITING_PART_REMEDY: &str = "Fix the target, or give the job a dead-letter sink that writes \
                                   to a folder, or the option `set-aside.folder`. Then start the \
                                   job from its last checkpoint";

/// Why a request failed.
#[derive(Clone, Debug)]
pub struct WorkerError {
    /// The error code, which also tells the caller whether to retry.
    pub code: Code,
    /// The plugin function that failed.
    pub(crate) call: Option<Call>,
    /// The delay before a retry, if the target asked for one.
    pub(crate) retry_after: Option<Duration>,
    /// Whether the call finished some of its work before it failed.
    pub(crate) follows_progress: bool,
    pub(crate) message: String,
    /// The schema that the sink must see in its next `begin`.
    pub(crate) awaited: Option<Arc<Schema>>,
}

impl WorkerError {
    /// An error that does not come from a call of a plugin.
    pub fn new(code: Code, message: String) -> Self {
        Self {
            code,
            call: None,
            retry_after: None,
            follows_progress: false,
            message,
            awaited: None,
        }
    }

    /// The error for a caller that has broken the protocol. The worker exits after it has sent this
    /// error.
    pub fn protocol(what: impl std::fmt::Display) -> Self {
        Self::new(
            codes::WORKER_PROTOCOL,
            format!("{what}. {}", codes::WORKER_PROTOCOL.remedy),
        )
    }

    /// Adds the instructions for answering a question.
    pub(super) fn asking(mut self, question: &Question) -> Self {
        self.message += "\n  To continue, start the job from its last checkpoint, and add one of \
                         these answers to the option `resolve`:";
        for choice in &question.choices {
            self.message += &format!("\n  * `{}:{}`: {}", question.id, choice.name, choice.effect);
        }
        self
    }

    pub(super) fn of_plugin(sink: &SinkId, error: PluginError) -> Self {
        let code = error.code();
        let call = Some(error.call());
        let retry_after = error.retry_after();
        let follows_progress = error.follows_progress();
        let text = format!("sink {sink}: {error}");
        let message = match code {
            // The host's messages for these errors speak of its ledger, commands and folders, which a
            // worker does not have.
            PLUGIN_CONFLICT | PART_UNKNOWN | SPOOL_FOLDER => text,
            PLUGIN_BAD_DATA if call == Some(Call::Send) => format!("{text}. {REFUSED_PART_REMEDY}"),
            PLUGIN_BAD_DATA => format!("{text}. {BAD_DATA_REMEDY}"),
            PART_REFUSED => format!("{text}. {WAITING_PART_REMEDY}"),
            _ => Stop::from_plugin(sink, error).message,
        };
        Self {
            code,
            call,
            retry_after,
            follows_progress,
            message,
            awaited: None,
        }
    }
}

impl From<Stop> for WorkerError {
    fn from(stop: Stop) -> Self {
        Self::new(stop.code, stop.message)
    }
}

impl From<SourceError> for WorkerError {
    fn from(error: SourceError) -> Self {
        let converted = Self::new(error.code, error.message);
        match error.question {
            Some(question) => converted.asking(&question),
            None => converted,
        }
    }
}

/// Converts configuration errors. The caller wrote Flink options and no file, so each error names
/// its option instead of a line.
impl From<&Report> for WorkerError {
    fn from(report: &Report) -> Self {
        let lines = report.errors().iter().map(|error| {
            match error
                .path
                .replacen("dead_letter", "dead-letter", 1)
                .as_str()
            {
                "" => format!("{}; {}", error.message, error.help),
                option => format!("option `{option}`: {}; {}", error.message, error.help),
            }
        });
        Self::new(
            report.errors().first().map_or(INTERNAL, |error| error.code),
            lines.collect::<Vec<_>>().join("\n"),
        )
    }
}
