//! Plugin errors. Each says who has to act and whether a retry can help.

use std::fmt;
use std::time::Duration;

pub use weir_contract::Cause;
use weir_protocol::{Code, Fault, Retry};

use crate::codes;

/// Whether the instance that a call failed in can be called again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum InstanceState {
    /// The plugin answered with an error, and goes on.
    Usable,
    /// It trapped, ran out of time, broke the contract, or was never made. Close it and make
    /// another.
    Dead,
}

/// A function of the contract, for messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Call {
    /// Making the instance, before any call.
    Start,
    /// `describe`
    Describe,
    /// `open`
    Open,
    /// `begin`
    Begin,
    /// `invoke`
    Invoke,
    /// `precommit`
    Precommit,
    /// `commit`
    Commit,
    /// `abort`
    Abort,
    /// `send` of `weir:deferred`
    Send,
    /// `tick` of `weir:timer`
    Tick,
    /// `look` of `weir:table`
    Look,
    /// `migrate` and the other functions of `weir:table/copy`
    Migrate,
    /// `read-table` and `read-rows` of `weir:table`, when they are called on their own
    Read,
    /// `apply` of `weir:step`.
    Apply,
    /// Ending the instance, after any call.
    Close,
}

impl Call {
    /// The function's name in the contract.
    pub fn as_str(self) -> &'static str {
        match self {
            Call::Start => "start",
            Call::Describe => "describe",
            Call::Open => "open",
            Call::Begin => "begin",
            Call::Invoke => "invoke",
            Call::Precommit => "precommit",
            Call::Commit => "commit",
            Call::Abort => "abort",
            Call::Send => "send",
            Call::Tick => "tick",
            Call::Look => "look",
            Call::Migrate => "migrate",
            Call::Read => "read",
            Call::Apply => "apply",
            Call::Close => "close",
        }
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A call of a plugin that did not work.
///
/// The message is for people, bounded in length, and free of control characters other than line
/// feed and tab.
#[derive(Clone, Debug, thiserror::Error)]
pub struct PluginError(Box<Details>);

#[derive(Clone, Debug)]
struct Details {
    plugin: String,
    call: Call,
    code: Code,
    cause: Option<Cause>,
    message: String,
    target_code: Option<String>,
    retry_after: Option<Duration>,
    follows_progress: bool,
    instance: InstanceState,
    log: Vec<String>,
}

impl fmt::Display for PluginError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Details {
            plugin,
            call,
            cause,
            message,
            ..
        } = &*self.0;
        match cause {
            Some(cause) => write!(f, "plugin {plugin}, {call}: {cause}: {message}"),
            None => write!(f, "plugin {plugin}, {call}: {message}"),
        }
    }
}

impl PluginError {
    /// A failure that ends the instance, unless [`PluginError::usable`] says otherwise.
    pub fn new(plugin: &str, call: Call, code: Code, message: impl Into<String>) -> Self {
        Self(Box::new(Details {
            plugin: plugin.to_owned(),
            call,
            code,
            cause: None,
            message: message.into(),
            target_code: None,
            retry_after: None,
            follows_progress: false,
            instance: InstanceState::Dead,
            log: Vec::new(),
        }))
    }

    /// Marks the instance as still usable.
    #[must_use]
    pub fn usable(mut self) -> Self {
        self.0.instance = InstanceState::Usable;
        self
    }

    /// With the cause that the sink has named.
    #[must_use]
    pub fn with_cause(mut self, cause: Option<Cause>) -> Self {
        self.0.cause = cause;
        self
    }

    /// With the plugin's last log lines.
    #[must_use]
    pub fn with_log(mut self, log: Vec<String>) -> Self {
        self.0.log = log;
        self
    }

    /// With the target's own code, and the wait that it asks for.
    #[must_use]
    pub fn with_target(mut self, code: String, retry_after: Option<Duration>) -> Self {
        self.0.target_code = Some(code).filter(|code| !code.is_empty());
        self.0.retry_after = retry_after;
        self
    }

    /// Notes that the call finished some of its work before it failed.
    #[must_use]
    pub fn after_progress(mut self) -> Self {
        self.0.follows_progress = true;
        self
    }

    /// Whether the call finished some of its work, so that a retry has less to do.
    pub fn follows_progress(&self) -> bool {
        self.0.follows_progress
    }

    /// The plugin's name, as its file stem gives it.
    pub fn plugin(&self) -> &str {
        &self.0.plugin
    }

    /// Which function failed.
    pub fn call(&self) -> Call {
        self.0.call
    }

    /// The kind of failure. `weir explain <code>` describes it.
    pub fn code(&self) -> Code {
        self.0.code
    }

    /// `None` if the code says all that the sink knows.
    pub fn known_cause(&self) -> Option<Cause> {
        self.0.cause
    }

    /// Whether an operator must look at the target, so that not even a commit is retried.
    pub fn ends_retries(&self) -> bool {
        [codes::DATA_LOST, codes::PART_UNKNOWN].contains(&self.0.code)
    }

    /// Who has to act.
    pub fn fault(&self) -> Fault {
        self.0.code.fault
    }

    /// Whether a retry can succeed without intervention.
    pub fn retry(&self) -> Retry {
        self.0.code.retry
    }

    /// The message, without the names of the plugin, the function and the cause.
    pub fn message(&self) -> &str {
        &self.0.message
    }

    /// The target's own code (SQLSTATE, HTTP status), where the plugin gave one.
    pub fn target_code(&self) -> Option<&str> {
        self.0.target_code.as_deref()
    }

    /// Whether the sink says that only a change of its options can help.
    pub fn needs_option(&self) -> bool {
        self.target_code() == Some("needs-option")
    }

    /// How long the plugin asks to wait before the next try, where it asks.
    pub fn retry_after(&self) -> Option<Duration> {
        self.0.retry_after
    }

    /// Whether the instance can be called again.
    pub fn instance(&self) -> InstanceState {
        self.0.instance
    }

    /// The plugin's last log lines and the host's notes on its requests, oldest first. A Python
    /// traceback appears here.
    pub fn log(&self) -> &[String] {
        &self.0.log
    }
}
