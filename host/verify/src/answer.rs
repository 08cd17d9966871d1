//! Compares a plugin's answers with the contract.

use serde::Serialize;
use weir_protocol::{Code, Verdict};
use weir_records::{PluginError, Prepared, Rejection, codes};

/// An answer that the contract does not allow, in words.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Breach {
    /// The call, or the inspected state.
    pub called: String,
    /// The result that the contract requires.
    pub expected: String,
    /// The actual result.
    pub answered: String,
    /// The interruption that led to it, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// The last lines that the plugin wrote.
    pub log: Vec<String>,
}

/// An error that stops the whole suite.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trouble {
    /// `weir explain <code>` describes it.
    pub code: Code,
    /// The problem and its fix.
    pub message: String,
}

/// Why a case ends early.
#[derive(Debug)]
pub(crate) enum Halt {
    /// The plugin broke the contract.
    Breach(Box<Breach>),
    /// The case does not apply to this plugin or config.
    NotApplicable(String),
    /// The suite cannot go on.
    Trouble(Trouble),
}

/// The result of one step of a case.
pub(crate) type Checked<T = ()> = Result<T, Halt>;

/// The suite's private ledger fails only through a bug.
impl From<weir_ledger::LedgerError> for Trouble {
    fn from(error: weir_ledger::LedgerError) -> Self {
        Self {
            code: crate::codes::INTERNAL,
            message: format!("{error}; this is a bug in the suite, please report it"),
        }
    }
}

impl<T: Into<Trouble>> From<T> for Halt {
    fn from(trouble: T) -> Self {
        Self::Trouble(trouble.into())
    }
}

impl Halt {
    /// A breach found by inspection.
    pub(crate) fn found(
        looked_at: impl Into<String>,
        expected: impl Into<String>,
        found: impl Into<String>,
    ) -> Self {
        breach(looked_at.into(), &expected.into(), found.into(), Vec::new())
    }

    /// Names the interruption that came before a breach.
    pub(crate) fn after(mut self, interruption: &str) -> Self {
        if let Self::Breach(breach) = &mut self {
            breach.after = Some(interruption.to_owned());
        }
        self
    }

    /// A call that had to succeed.
    pub(crate) fn failed(called: String, expected: &str, error: &PluginError) -> Self {
        breach(called, expected, error_text(error), error.log().to_vec())
    }

    pub(crate) fn not_applicable<T>(reason: impl Into<String>) -> Checked<T> {
        Err(Self::NotApplicable(reason.into()))
    }
}

/// The kind of the contract's error, or none of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Unavailable,
    Refused,
    BadData,
    Conflict,
    Broken,
    /// The cause `unknown` in `send`.
    Unknown,
    /// A failure outside the contract: a trap, a timeout, an exceeded limit or a malformed answer.
    Ended,
}

pub(crate) fn kind(error: &PluginError) -> Kind {
    match error.code() {
        codes::PLUGIN_UNAVAILABLE => Kind::Unavailable,
        // The host reports a denied request itself, whichever error the plugin returns.
        codes::PLUGIN_REFUSED | codes::HTTP_NOT_GRANTED => Kind::Refused,
        codes::PLUGIN_BAD_DATA => Kind::BadData,
        codes::PLUGIN_CONFLICT => Kind::Conflict,
        codes::PLUGIN_BROKEN => Kind::Broken,
        codes::PART_UNKNOWN => Kind::Unknown,
        _ => Kind::Ended,
    }
}

/// A call and its answer.
#[derive(Debug)]
pub(crate) struct Said<T> {
    /// The call, in words.
    pub called: String,
    pub answer: Result<T, PluginError>,
    /// The last lines that the plugin wrote by then.
    pub log: Vec<String>,
}

impl<T: Shown> Said<T> {
    /// Requires a success.
    pub(crate) fn ok(self, expected: &str) -> Checked<T> {
        let Self {
            called,
            answer,
            log,
        } = self;
        answer.map_err(|error| breach(called, expected, error_text(&error), log))
    }

    /// Requires an answer that satisfies `holds`.
    pub(crate) fn is(
        self,
        expected: &str,
        holds: impl FnOnce(&Result<T, Kind>) -> bool,
    ) -> Checked<Result<T, Kind>> {
        let Self {
            called,
            answer,
            log,
        } = self;
        let shown = match &answer {
            Ok(value) => value.shown(),
            Err(error) => error_text(error),
        };
        if answer
            .as_ref()
            .is_err_and(|error| error.code() == codes::DATA_LOST)
        {
            return Err(breach(
                called,
                "no report of lost data: that stops a pipeline, and the suite has deleted nothing",
                shown,
                log,
            ));
        }
        let answer = answer.map_err(|error| kind(&error));
        if holds(&answer) {
            Ok(answer)
        } else {
            Err(breach(called, expected, shown, log))
        }
    }

    /// Like `is`, but drops the answer.
    pub(crate) fn must(
        self,
        expected: &str,
        holds: impl FnOnce(&Result<T, Kind>) -> bool,
    ) -> Checked {
        self.is(expected, holds).map(drop)
    }

    /// Accepts any answer except a timeout. For calls that a real host never makes, or that the
    /// suite interrupts.
    pub(crate) fn in_time(self) -> Checked<Result<T, Kind>> {
        self.in_time_and("any answer, within the limit of a call", |_| true)
    }

    /// Like `is`, but never accepts a timeout.
    pub(crate) fn in_time_and(
        self,
        expected: &str,
        holds: impl FnOnce(&Result<T, Kind>) -> bool,
    ) -> Checked<Result<T, Kind>> {
        let timed_out = matches!(&self.answer, Err(error) if error.code() == codes::PLUGIN_TIMEOUT);
        self.is(expected, |answer| !timed_out && holds(answer))
    }

    /// The success, or the call with its error.
    pub(crate) fn or_failed(self) -> Result<T, Box<Said<()>>> {
        let Self {
            called,
            answer,
            log,
        } = self;
        answer.map_err(|error| {
            Box::new(Said {
                called,
                answer: Err(error),
                log,
            })
        })
    }

    /// Whether trying again may help.
    pub(crate) fn is_unavailable(&self) -> bool {
        matches!(&self.answer, Err(error) if kind(error) == Kind::Unavailable)
    }
}

fn breach(called: String, expected: &str, answered: String, log: Vec<String>) -> Halt {
    Halt::Breach(Box::new(Breach {
        called,
        expected: expected.to_owned(),
        answered,
        after: None,
        log,
    }))
}

fn error_text(error: &PluginError) -> String {
    match kind(error) {
        Kind::Unavailable => format!("the error unavailable: {}", error.message()),
        Kind::Refused => format!("the error refused: {}", error.message()),
        Kind::BadData => format!("the error bad-data: {}", error.message()),
        Kind::Conflict => format!("the error conflict: {}", error.message()),
        Kind::Broken => format!("the error broken: {}", error.message()),
        Kind::Unknown => format!("an error with the cause unknown: {}", error.message()),
        Kind::Ended => format!(
            "a failure outside the contract, {}: {}",
            error.code(),
            error.message()
        ),
    }
}

/// A success in words.
pub(crate) trait Shown {
    fn shown(&self) -> String;
}

impl Shown for () {
    fn shown(&self) -> String {
        "success".to_owned()
    }
}

impl Shown for Vec<Verdict> {
    fn shown(&self) -> String {
        self.iter().map(Shown::shown).collect::<Vec<_>>().join(", ")
    }
}

impl Shown for Verdict {
    fn shown(&self) -> String {
        let word = match self {
            Verdict::Committed => "committed",
            Verdict::AlreadyCommitted => "already-committed",
            Verdict::Lost => "lost",
            Verdict::Unknown => "unknown",
        };
        word.to_owned()
    }
}

impl Shown for Vec<Rejection> {
    fn shown(&self) -> String {
        match self.first() {
            None => "success".to_owned(),
            Some(first) => format!(
                "success, with {} rejected; record {}: {}",
                self.len(),
                first.index,
                first.reason
            ),
        }
    }
}

impl Shown for Prepared {
    fn shown(&self) -> String {
        let records = self.records.map_or_else(
            || "an unreported number of records".to_owned(),
            |count| format!("{count} records"),
        );
        format!("a handle of {} bytes for {records}", self.handle.len())
    }
}

impl Shown for weir_engine::Unordered {
    fn shown(&self) -> String {
        "success".to_owned()
    }
}
