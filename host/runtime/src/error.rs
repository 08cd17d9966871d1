//! Error codes and exit codes. Each code has a page under docs/errors with its cause and its remedy.

pub mod pages;

use std::process::ExitCode;

use weir_protocol::Code;

/// How the process ends, for scripts. The numbers are a promise; docs/cli.md lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// Everything that was asked for is done; for `run`: and committed.
    Done = 0,
    /// The host itself failed: a bug, or this machine.
    Internal = 1,
    /// The command line is wrong.
    Usage = 2,
    /// The configuration, or a plugin that it names, was refused. Nothing was opened.
    ConfigRefused = 3,
    /// The ledger cannot be used, or another host holds it.
    LedgerRefused = 4,
    /// A pipeline stopped with a coded error; what was decided before is safe.
    PipelineStopped = 5,
    /// The host was asked to stop and did, with epochs that are decided and not committed everywhere yet. The next run commits them first.
    CommitsOutstanding = 6,
    /// A plugin does not keep the contract, or could not be put to the test.
    NotConformant = 7,
    /// What was asked cannot be done as things stand: a target, a running host, or what is decided does not allow it. Nothing was changed.
    NotPossible = 8,
}

impl Exit {
    /// All of them, ascending.
    pub const ALL: &'static [Exit] = &[
        Self::Done,
        Self::Internal,
        Self::Usage,
        Self::ConfigRefused,
        Self::LedgerRefused,
        Self::PipelineStopped,
        Self::CommitsOutstanding,
        Self::NotConformant,
        Self::NotPossible,
    ];

    /// The number.
    pub fn number(self) -> u8 {
        self as u8
    }

    /// What it means, in one line.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::Done => "done; `run`: everything decided is committed",
            Self::Internal => "the host failed: a bug, or this machine",
            Self::Usage => "the command line is wrong",
            Self::ConfigRefused => "the configuration or a plugin was refused; nothing was opened",
            Self::LedgerRefused => "the ledger cannot be used, or another host holds it",
            Self::PipelineStopped => "a pipeline stopped with a coded error; what was decided before is safe",
            Self::CommitsOutstanding => "stopped as asked; not everything decided is committed yet, which the next run does first",
            Self::NotConformant => "`verify`: the plugin failed a case, or could not be put to the test",
            Self::NotPossible => {
                "what was asked cannot be done as things stand: a target, a running host, or what is decided does not allow it"
            }
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        ExitCode::from(exit.number())
    }
}

/// Every code that the host can report, of all its crates.
pub fn all_codes() -> Vec<Code> {
    [
        code::ALL,
        weir_pipeline::codes::ALL,
        weir_ledger::codes::ALL,
        weir_sources::codes::ALL,
        weir_sources::kafka::codes::ALL,
        weir_records::codes::ALL,
    ]
    .concat()
}

/// The codes of the configuration and of the command line.
pub mod code {
    pub use weir_pipeline::codes::{CONFIG_EXPIRY_BUDGET, INTERNAL, TRANSACTION_NOT_OPEN};

    weir_protocol::codes! {
        CONFIG_UNREADABLE = "config-unreadable", User, Never, "The configuration file cannot be read.";
        CONFIG_SYNTAX = "config-syntax", User, Never, "The configuration file is not the YAML that Weir reads.";
        CONFIG_DUPLICATE_KEY = "config-duplicate-key", User, Never, "A key is there twice in one mapping.";
        CONFIG_UNKNOWN_KEY = "config-unknown-key", User, Never, "A key that means nothing where it is.";
        CONFIG_MISSING_KEY = "config-missing-key", User, Never, "A key that must be there is not.";
        CONFIG_WRONG_TYPE = "config-wrong-type", User, Never, "A value of the wrong type.";
        CONFIG_BAD_VALUE = "config-bad-value", User, Never, "A value of the right type that is not allowed.";
        CONFIG_BAD_NAME = "config-bad-name", User, Never, "The name of a pipeline or a sink that is not allowed.";
        CONFIG_MISSING_VARIABLE = "config-missing-variable", User, Never, "An environment variable that the configuration uses is not set.";
        CONFIG_BAD_VARIABLE = "config-bad-variable", User, Never, "Something between `${` and `}` that is not the name of a variable.";
        CONFIG_PATH_MISSING = "config-path-missing", User, Never, "A folder or a file that the configuration names does not exist.";
        CONFIG_PLUGIN_MISSING = "config-plugin-missing", User, Never, "The plugin is neither built in nor in the plugin folder.";
        CONFIG_PLUGIN_BROKEN = "config-plugin-broken", Plugin, Never, "A plugin whose config schema is not a JSON Schema.";
        CONFIG_PLUGIN_REFUSES = "config-plugin-refuses", User, Never, "A sink's config that its plugin's schema refuses.";
        CONFIG_GUARANTEE = "config-guarantee", User, Never, "A plugin that cannot give what the pipeline promises.";
        CONFIG_GRANT_MISSING = "config-grant-missing", User, Never, "A plugin needs what the sink does not grant.";
        CONFIG_BAD_GRANT = "config-bad-grant", User, Never, "A grant that does not say what may be reached.";
        CONFIG_SAME_SINK = "config-same-sink", User, Never, "Two sinks of a pipeline that write the same records to the same place.";
        USAGE_UNKNOWN_PIPELINE = "usage-unknown-pipeline", User, Never, "A pipeline that the configuration or the ledger does not have.";
        USAGE_BAD_LOG = "usage-bad-log", User, Never, "What to log is not a level or a list of directives.";
        USAGE_UNKNOWN_CASE = "usage-unknown-case", User, Never, "A case that the conformance suite does not have.";
        USAGE_UNKNOWN_CODE = "usage-unknown-code", User, Never, "Weir has no such error code.";
        INIT_NOT_WRITTEN = "init-not-written", User, Never, "`weir init` cannot create its file or folder.";
        RELOAD_REFUSED = "reload-refused", User, Never, "The host refused a changed configuration, and keeps the old one.";
        VERIFY_TARGET = "verify-target", User, Never, "The plugin does not open under the config that it is to be verified with.";
        VERIFY_SAMPLE = "verify-sample", User, Never, "A record of the conformance suite is larger than the plugin takes in one batch.";
        VERIFY_COUNT = "verify-count", User, Never, "The command that counts the target's records for the conformance suite failed.";
        USAGE_NOT_CONFIRMED = "usage-not-confirmed", User, Never, "Something that cannot be undone was not confirmed.";
        ADMIN_MISSING = "admin-missing", User, Never, "The configuration has no admin server, so no running host can be asked.";
        ADMIN_CANNOT_LISTEN = "admin-cannot-listen", User, Never, "The admin server cannot listen on its address.";
        ADMIN_UNREACHABLE = "admin-unreachable", User, Later, "No running host answers at the address of the admin server.";
        ADMIN_BAD_REQUEST = "admin-bad-request", User, Never, "The admin server does not take such a request.";
        CHECKPOINT_NOT_MADE = "checkpoint-not-made", User, Later, "A pipeline failed or ended before a checkpoint was made.";
        CHECKPOINT_TIMEOUT = "checkpoint-timeout", Target, Later, "A checkpoint is not visible everywhere yet.";
        REWIND_NOT_POSSIBLE = "rewind-not-possible", User, Never, "A pipeline cannot be set back as asked.";
        BACKUP_NOT_MADE = "backup-not-made", Host, Later, "A copy of the ledger was not made.";
        LEDGER_MISSING = "ledger-missing", User, Never, "There is no ledger yet.";
    }
}
