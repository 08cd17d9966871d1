//! Compares a plugin's answers with the contract.

use serde::Serialize;
use weir_pipeline::codes::INTERNAL;
use weir_protocol::{Code, Verdict};
use weir_records::{PluginError, Prepared, Rejection, codes};

/// A violation of the contract by the plugin, described for the report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Breach {
    /// The call, or the inspected state.
    pub called: String,
    /// The result that the contract requires.
    pub expected: String,
    /// The actual result.
    pub answered: String,
    /// The injected fault or the special record that preceded the violation, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// The last lines of the plugin's log.
    pub log: Vec<String>,
    /// The lines that describe the shortest random history with this violation, if any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub history: Vec<String>,
    /// The seed that repeats the violation, if a case with random histories has found it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
}

/// An error that stops the whole suite.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SuiteError {
    /// The error code, which `weir explain CODE` describes.
    pub code: Code,
    /// The problem and its fix.
    pub message: String,
}

/// Why a case ends early.
#[derive(Debug)]
pub(crate) enum CaseExit {
    /// The plugin broke the contract.
    Breach(Box<Breach>),
    /// The case does not apply to this plugin or config.
    NotApplicable(String),
    /// The whole suite cannot continue.
    SuiteError(SuiteError),
}

/// The result of one step of a case.
pub(crate) type Checked<T = ()> = Result<T, CaseExit>;

impl SuiteError {
    /// An error that neither the plugin nor its config has caused.
    pub(crate) fn internal(error: impl std::fmt::Display) -> Self {
        Self {
            code: INTERNAL,
            message: error.to_string(),
        }
    }

    pub(crate) fn bug(what: impl std::fmt::Display) -> Self {
        Self::internal(format!(
            "{what}; this is a bug in the suite, please report it"
        ))
    }
}

/// The suite's private ledger fails only through a bug.
impl From<weir_ledger::LedgerError> for SuiteError {
    fn from(error: weir_ledger::LedgerError) -> Self {
        Self::bug(error)
    }
}

impl<T: Into<SuiteError>> From<T> for CaseExit {
    fn from(error: T) -> Self {
        Self::SuiteError(error.into())
    }
}

impl CaseExit {
    /// A breach that the suite found by inspecting something, such as the target's records.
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

    /// Adds the seed that repeats a breach.
    pub(crate) fn with_seed(mut self, seed: u64) -> Self {
        if let Self::Breach(breach) = &mut self {
            breach.seed = Some(seed);
        }
        self
    }

    /// A breach by a call that had to succeed and returned `error`.
    pub(crate) fn failed(called: String, expected: &str, error: &PluginError) -> Self {
        breach(called, expected, error_text(error), error.log().to_vec())
    }

    pub(crate) fn not_applicable<T>(reason: impl Into<String>) -> Checked<T> {
        Err(Self::NotApplicable(reason.into()))
    }
}

/// Which of the contract's errors a plugin returned, or that it failed outside the contract.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ErrorClass {
    Unavailable,
    Refused,
    BadData,
    Conflict,
    Broken,
    /// `send` failed with the cause `unknown`: the target may have stored the part.
    Unknown,
    /// A failure outside the contract: a trap, a timeout, an exceeded limit or a malformed answer.
    Ended,
}

pub(crate) fn kind(error: &PluginError) -> ErrorClass {
    match error.code() {
        codes::PLUGIN_UNAVAILABLE => ErrorClass::Unavailable,
        // The host reports a denied request itself, whichever error the plugin returns.
        codes::PLUGIN_REFUSED | codes::HTTP_NOT_GRANTED => ErrorClass::Refused,
        codes::PLUGIN_BAD_DATA => ErrorClass::BadData,
        codes::PLUGIN_CONFLICT => ErrorClass::Conflict,
        codes::PLUGIN_BROKEN => ErrorClass::Broken,
        codes::PART_UNKNOWN => ErrorClass::Unknown,
        _ => ErrorClass::Ended,
    }
}

/// Whether a verdict says that the transaction is visible.
pub(crate) fn is_success(verdict: Verdict) -> bool {
    matches!(verdict, Verdict::Committed | Verdict::AlreadyCommitted)
}

/// Whether the answer to a commit says that the transaction is visible.
pub(crate) fn is_committed(answer: &Result<Verdict, ErrorClass>) -> bool {
    answer.is_ok_and(is_success)
}

/// A call of the plugin and its answer, which a case then checks.
#[derive(Debug)]
pub(crate) struct PluginReply<T> {
    /// A description of the call, for the report.
    pub(crate) called: String,
    pub(crate) answer: Result<T, PluginError>,
    /// The last lines of the plugin's log when the call returned.
    pub(crate) log: Vec<String>,
}

impl<T: ShowAnswer> PluginReply<T> {
    /// Requires that the call succeeded. `expected` describes the required answer for the report.
    pub(crate) fn ok(self, expected: &str) -> Checked<T> {
        self.answer
            .map_err(|error| breach(self.called, expected, error_text(&error), self.log))
    }

    /// Requires an answer that satisfies `holds`, and returns that answer. A report of lost data is
    /// always a breach.
    pub(crate) fn is(
        self,
        expected: &str,
        holds: impl FnOnce(&Result<T, ErrorClass>) -> bool,
    ) -> Checked<Result<T, ErrorClass>> {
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

    /// Requires an answer that satisfies `holds`, and discards that answer.
    pub(crate) fn must(
        self,
        expected: &str,
        holds: impl FnOnce(&Result<T, ErrorClass>) -> bool,
    ) -> Checked {
        self.is(expected, holds).map(drop)
    }

    /// Accepts any answer except a timeout. For calls that a real host never makes, or that the
    /// suite interrupts.
    pub(crate) fn in_time(self) -> Checked<Result<T, ErrorClass>> {
        self.in_time_and("any result, within the time limit of a call", |_| true)
    }

    /// Requires an answer that satisfies `holds` and is not a timeout.
    pub(crate) fn in_time_and(
        self,
        expected: &str,
        holds: impl FnOnce(&Result<T, ErrorClass>) -> bool,
    ) -> Checked<Result<T, ErrorClass>> {
        let timed_out = matches!(&self.answer, Err(error) if error.code() == codes::PLUGIN_TIMEOUT);
        self.is(expected, |answer| !timed_out && holds(answer))
    }

    /// Returns the value of a successful call, or else the failed call with its error, unjudged.
    pub(crate) fn or_failed(self) -> Result<T, Box<PluginReply<()>>> {
        self.answer.map_err(|error| {
            Box::new(PluginReply {
                called: self.called,
                answer: Err(error),
                log: self.log,
            })
        })
    }

    /// Whether the plugin answered `unavailable`, so that a retry may help.
    pub(crate) fn is_unavailable(&self) -> bool {
        matches!(&self.answer, Err(error) if kind(error) == ErrorClass::Unavailable)
    }
}

fn breach(called: String, expected: &str, answered: String, log: Vec<String>) -> CaseExit {
    CaseExit::Breach(Box::new(Breach {
        called,
        expected: expected.to_owned(),
        answered,
        after: None,
        log,
        history: Vec::new(),
        seed: None,
    }))
}

fn error_text(error: &PluginError) -> String {
    let what = match kind(error) {
        ErrorClass::Unavailable => "the error unavailable",
        ErrorClass::Refused => "the error refused",
        ErrorClass::BadData => "the error bad-data",
        ErrorClass::Conflict => "the error conflict",
        ErrorClass::Broken => "the error broken",
        ErrorClass::Unknown => "an error with the cause unknown",
        ErrorClass::Ended => &format!("a failure outside the contract, {}", error.code()),
    };
    format!("{what}: {}", error.message())
}

/// Describes the value of a successful call for the report.
pub(crate) trait ShowAnswer {
    fn shown(&self) -> String;
}

impl ShowAnswer for () {
    fn shown(&self) -> String {
        "success".to_owned()
    }
}

impl ShowAnswer for Vec<Verdict> {
    fn shown(&self) -> String {
        self.iter()
            .map(ShowAnswer::shown)
            .collect::<Vec<_>>()
            .join(", ")
    }
}

impl ShowAnswer for Verdict {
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

impl ShowAnswer for Vec<Rejection> {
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

impl ShowAnswer for Prepared {
    fn shown(&self) -> String {
        let records = self.records.map_or_else(
            || "an unreported number of records".to_owned(),
            |count| format!("{count} records"),
        );
        format!("a handle of {} bytes for {records}", self.handle.len())
    }
}
