//! A question is a stop or a wait that needs an operator's decision, such as whether to continue
//! without a deleted file. docs/internals/design/questions.md has the reasons and the sequences.
//!
//! A question is about one or more *events*. An event is a text that names exactly what is lost or
//! repeated, such as a range of offsets. An answer holds only for the events of its question. The
//! ledger stores these texts, so a change to one of them makes Weir ask again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{Hash, PipelineId};

/// The choice that only starts the pipeline again, after the operator has fixed the cause.
pub const RETRY: &str = "retry";
/// The choice that continues without the records that a question names.
pub const SKIP: &str = "skip";
/// The choice that delivers the records that a question names, although they may be duplicates.
pub const LOAD: &str = "load";
/// The choice that accepts a risk which a question names.
pub const ACCEPT: &str = "accept";

/// The event that a pipeline is new to its ledger, although something shows an earlier run. One
/// answer covers all kinds of evidence, and all tables of a pattern or a route.
const EARLIER_RUN: &str = "earlier run";

/// A decision that Weir leaves to an operator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Question {
    /// The name by which `weir resolve` finds the question within its pipeline.
    pub id: String,
    /// The events that an answer covers. It is empty if the id is a label or an idempotency key,
    /// which already names the records.
    pub events: BTreeSet<String>,
    /// The possible answers.
    pub choices: Vec<Choice>,
}

/// One possible answer to a question.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Choice {
    /// The word after `--as`.
    pub name: String,
    /// What Weir then does, and what that loses or repeats, in whole sentences.
    pub effect: String,
}

/// A question as the ledger stores it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AskedQuestion {
    /// The id, the events and the choices.
    #[serde(flatten)]
    pub question: Question,
    /// The code of the error that has led to the question.
    pub code: String,
    /// The message of that error.
    pub message: String,
    /// Absent while the question is open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<GivenAnswer>,
}

/// An operator's answer to a question.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GivenAnswer {
    /// The name of one of the question's choices.
    pub choice: String,
    /// For a rewrite, the most records in each new transaction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub records: Option<u64>,
}

/// The operator's choice for each event that has an answer. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AnsweredEvents(Arc<BTreeMap<String, String>>);

impl Question {
    /// Creates a question without choices, whose id is a hash of its events.
    pub fn about(events: impl IntoIterator<Item = String>) -> Self {
        let events = BTreeSet::from_iter(events);
        Self {
            id: id_of(events.iter().map(String::as_str)),
            events,
            choices: Vec::new(),
        }
    }

    /// Creates a question without choices, whose id is a label or an idempotency key.
    pub fn named(id: &str) -> Self {
        Self {
            id: id.to_owned(),
            events: BTreeSet::new(),
            choices: Vec::new(),
        }
    }

    /// The question for a pipeline that is new to its ledger, although it may have run before.
    pub fn earlier_run() -> Self {
        Self::about([EARLIER_RUN.to_owned()]).choice(
            LOAD,
            "Weir starts the pipeline as a new one. Each record that an earlier run has delivered \
             and that Weir reads again is duplicated.",
        )
    }

    /// The question for fields that a step reads, and that no record has had.
    pub fn about_missing_fields(events: Vec<String>) -> Self {
        Self::about(events).choice(
            ACCEPT,
            "Choose this if the field is optional. It counts as null in each record that lacks it.",
        )
    }

    /// Whether the pipelines that `each` makes from one pattern share this question.
    pub fn is_shared_by_pattern(&self) -> bool {
        self.events.contains(EARLIER_RUN)
    }

    /// Adds a choice.
    #[must_use]
    pub fn choice(mut self, name: &str, effect: impl Into<String>) -> Self {
        self.choices.push(Choice {
            name: name.to_owned(),
            effect: effect.into(),
        });
        self
    }

    /// Whether the question has a choice with this name.
    pub fn offers(&self, choice: &str) -> bool {
        self.choices.iter().any(|it| it.name == choice)
    }

    /// The command and the effect of each choice, as lines that follow an error message.
    pub fn instructions(&self, pipeline: &PipelineId) -> String {
        let id = &self.id;
        let lines = self.choices.iter().map(|Choice { name, effect }| {
            format!("\n  * `weir resolve {pipeline} {id} --as {name}`: {effect}")
        });
        format!(
            "\n  Answer the question {id} with one of these commands:{}",
            String::from_iter(lines)
        )
    }
}

fn id_of<'a>(events: impl Iterator<Item = &'a str>) -> String {
    let text = String::from_iter(events.flat_map(|event| [event, "\0"]));
    format!("q-{:.12}", Hash::of(text.as_bytes()).to_string())
}

impl AnsweredEvents {
    /// Collects the answers to these questions. The choice [`RETRY`] accepts nothing.
    pub fn of<'a>(questions: impl IntoIterator<Item = &'a AskedQuestion>) -> Self {
        let mut choices = Vec::new();
        for asked in questions {
            if let Some(answer) = asked.answer.as_ref().filter(|it| it.choice != RETRY) {
                let events = asked.question.events.iter();
                choices.extend(events.map(|event| (event.clone(), answer.choice.clone())));
            }
        }
        Self::from_iter(choices)
    }

    /// The operator's choice for an event, if there is one.
    pub fn choice(&self, event: &str) -> Option<&str> {
        if self.0.is_empty() {
            return None;
        }
        let by_id = || self.0.get(&id_of([event].into_iter()));
        self.0.get(event).or_else(by_id).map(String::as_str)
    }

    /// Whether an operator has answered a question about this event.
    pub fn covers(&self, event: &str) -> bool {
        self.choice(event).is_some()
    }

    /// Whether an operator has answered [`Question::earlier_run`].
    pub fn allows_new_start(&self) -> bool {
        self.covers(EARLIER_RUN)
    }

    /// The rest of each answered event that begins with `prefix`.
    pub fn endings_after<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a str> {
        self.0
            .keys()
            .filter_map(move |event| event.strip_prefix(prefix))
    }
}

/// Takes pairs of an event and a choice. A Flink job has no ledger that lists the events, so the id
/// of a question about one event can stand for that event.
impl FromIterator<(String, String)> for AnsweredEvents {
    fn from_iter<I: IntoIterator<Item = (String, String)>>(choices: I) -> Self {
        Self(Arc::new(BTreeMap::from_iter(choices)))
    }
}
