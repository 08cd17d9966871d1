//! The questions that the file and bucket sources share.

use weir_protocol::SplitId;
use weir_protocol::question::{Question, SKIP};
use weir_records::source::SourceError;

use crate::codes;

/// The choice that delivers data which may repeat earlier records.
pub(crate) const READ: &str = "read";
/// The most files that the message of one question describes.
const FILES_DESCRIBED: usize = 10;

/// The event that a split has lost its unread data. `size` is the largest size that its file had.
pub(crate) fn loss_event(split: &SplitId, size: u64) -> String {
    format!("loss of split {split} up to byte {size}")
}

/// The question whether to continue without unread data.
pub(crate) fn about_loss(event: String) -> Question {
    Question::about([event]).choice(
        SKIP,
        "Weir continues without the data that the message names. It reads a new file with the \
         same name from its beginning.",
    )
}

/// The question about a file or an object that has come again after Weir had delivered records of
/// it.
pub(crate) fn about_replacement(event: String) -> Question {
    Question::about([event])
        .choice(
            READ,
            "Weir delivers all records of the new contents. The sinks keep the earlier records, so \
             those that have not changed are duplicated, unless the sinks upsert them.",
        )
        .choice(
            SKIP,
            "Weir skips the new contents, so any new or corrected records in them stay missing.",
        )
}

/// The error for a corrected file whose records would replace those of the `later` file. `what` says
/// which file was replaced.
pub(crate) fn undoes_later_file(what: &str, later: &str, event: String) -> SourceError {
    let message = format!(
        "{what}. Reading it again would undo what {later} has changed since. To load the correction \
         and keep the newer values, run `weir reset`: the next run then upserts all files again, in \
         order. If the files never share a key, write `ordered: false`"
    );
    let question = Question::about([event])
        .choice(
            READ,
            "Weir delivers the new contents, which replace the rows of later files.",
        )
        .choice(
            SKIP,
            "Weir skips the new contents, so its corrections stay missing.",
        );
    SourceError::stop(codes::REPLACED, message).asking(question)
}

/// Fails with the first of these errors, if there are any. Its question also covers the other
/// errors with the same choices, so that one answer is enough for a whole folder.
pub(crate) fn ask_together(mut errors: Vec<SourceError>) -> Result<(), SourceError> {
    let Some(mut first) = errors.first().cloned() else {
        return Ok(());
    };
    let Some(question) = first.question.take() else {
        return Err(first);
    };
    errors.retain(|it| {
        it.question
            .as_ref()
            .is_some_and(|it| it.choices == question.choices)
    });
    for other in errors.iter().take(FILES_DESCRIBED).skip(1) {
        first.message += &format!("\n    {}", other.message);
    }
    if errors.len() > FILES_DESCRIBED {
        first.message += &format!("\n    In total, this concerns {} files", errors.len());
    }
    let events = errors
        .into_iter()
        .filter_map(|it| it.question)
        .flat_map(|it| it.events);
    Err(first.asking(Question {
        choices: question.choices,
        ..Question::about(events)
    }))
}
