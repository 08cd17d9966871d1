//! Measures how long a ledger or a source has left requests unanswered.

use std::time::Duration;

use tokio::time::Instant;

use crate::base::clock;

/// The state of the requests to one system. The silence counts from the request, and not from an
/// error, so that a server that hangs is noticed as soon as one that is down.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contact {
    /// When the first request since the last successful one was sent.
    unanswered_since: Option<Instant>,
    error: Option<String>,
    has_answered: bool,
}

impl Contact {
    /// Records that a request is sent now.
    pub fn asked(&mut self) {
        self.unanswered_since.get_or_insert_with(clock::now);
    }

    /// Records that a request has failed.
    pub fn failed(&mut self, error: &impl ToString) {
        self.asked();
        self.error = Some(error.to_string());
    }

    /// Records that a request has succeeded, which ends the silence.
    pub fn answered(&mut self) {
        *self = Self {
            has_answered: true,
            ..Self::default()
        };
    }

    /// Takes over the silence that a source has measured for its own background requests. An
    /// earlier silence continues, because each generation's source measures from zero.
    pub(crate) fn measured(&mut self, silence: Option<Duration>) {
        let Some(silence) = silence else {
            return self.answered();
        };
        let now = clock::now();
        let since = now.checked_sub(silence).unwrap_or(now);
        self.unanswered_since = Some(self.unanswered_since.map_or(since, |old| old.min(since)));
    }

    /// How long requests have been failing or waiting for a response. It is zero if none is.
    pub fn silence(&self, now: Instant) -> Duration {
        self.unanswered_since
            .map_or(Duration::ZERO, |since| now.saturating_duration_since(since))
    }

    /// The newest error of the current silence.
    pub fn error(&self) -> Option<&str> {
        self.error.as_deref()
    }

    /// Whether any request has ever succeeded.
    pub fn has_answered(&self) -> bool {
        self.has_answered
    }
}
