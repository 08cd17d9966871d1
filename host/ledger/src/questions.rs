//! The questions that pipelines ask an operator, and their answers.

#[cfg(feature = "sql")]
pub(crate) mod stored;

use std::collections::BTreeMap;

use weir_protocol::notes::Note;
use weir_protocol::question::{AskedQuestion, GivenAnswer};
use weir_protocol::{Generation, PipelineId};

/// The open and the answered questions of each pipeline that has any, sorted by their ids.
pub type Questions = BTreeMap<PipelineId, Vec<AskedQuestion>>;

/// One write to a pipeline's questions.
#[derive(Clone, Debug)]
pub enum QuestionChange {
    /// Opens a question. An earlier question with its id is replaced, and loses its answer.
    Ask(AskedQuestion),
    /// Answers the open question with this id. Repeating an answer changes nothing.
    Answer(String, GivenAnswer),
    /// Removes the question with this id, unless it has an answer.
    Withdraw(String),
    /// Removes a question, and writes the notes that are the effect of its answer. This write is
    /// fenced by the generation.
    Close {
        /// The id of the question. The notes are written even if there is no such question.
        id: String,
        /// The pipeline's newest generation.
        generation: Generation,
        /// The notes to add.
        added: Vec<Note>,
        /// The notes to remove first.
        removed: Vec<Note>,
    },
}
