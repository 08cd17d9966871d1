//! Reads the option `resolve`, with which an operator answers a question on Flink.

use std::fmt;

use weir_protocol::question::AnsweredEvents;

use crate::draft::{Draft, under};

/// What the operator has found out about the part with an idempotency key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PartAnswer {
    /// The target has the part.
    Committed(String),
    /// The target lacks the part. An option stays set across restarts, but this answer holds for
    /// only one request. So the number says how often the operator has given it for this part.
    Lost(String, u32),
}

impl PartAnswer {
    fn parse(text: &str) -> Option<Self> {
        match *text.split(':').collect::<Vec<_>>() {
            [key, "committed"] => Some(Self::Committed(key.to_owned())),
            [key, "lost"] => Some(Self::Lost(key.to_owned(), 1)),
            [key, "lost", number] => Some(Self::Lost(key.to_owned(), number.parse().ok()?)),
            _ => None,
        }
    }
}

impl fmt::Display for PartAnswer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Committed(key) => write!(f, "{key}:committed"),
            Self::Lost(key, 1) => write!(f, "{key}:lost"),
            Self::Lost(key, number) => write!(f, "{key}:lost:{number}"),
        }
    }
}

/// Reads the answers about parts, and those about the source's records. An answer with an error is
/// reported to the draft, and left out.
pub(super) fn read(draft: &mut Draft) -> (Vec<PartAnswer>, AnsweredEvents) {
    let written: Option<Vec<String>> = draft.value_or(&[], "resolve", Vec::new());
    let mut about_parts = Vec::new();
    let mut about_records = Vec::new();
    for text in written.unwrap_or_default() {
        if let Some((id, choice)) = text.split_once(':').filter(|(id, _)| id.starts_with("q-")) {
            about_records.push((id.to_owned(), choice.to_owned()));
            continue;
        }
        about_parts.extend(PartAnswer::parse(&text).or_else(|| {
            draft.refuse_value(
                &under(&[], "resolve"),
                "this is no answer to a question",
                "write `ID:CHOICE`, as the job's error shows it",
            )
        }));
    }
    (about_parts, about_records.into_iter().collect())
}
