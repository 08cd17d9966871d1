//! Error codes and exit codes. `weir explain <code>` shows the cause and the fix of each error.

pub mod pages;

use std::process::ExitCode;

use weir_protocol::Code;

/// Exit codes, for scripts. The numbers are stable, and docs/cli.md lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// Success. For `run`, every decided epoch is committed.
    Done = 0,
    /// A bug, or a problem with this machine.
    Internal = 1,
    /// The command line is wrong.
    Usage = 2,
    /// The configuration, or a plugin that it names, was refused. Nothing was opened.
    ConfigRefused = 3,
    /// The ledger cannot be used, or another host holds it.
    LedgerRefused = 4,
    /// A pipeline stopped with an error. Its decided epochs are safe.
    PipelineStopped = 5,
    /// The host stopped on request with commits outstanding. The next run commits them first.
    CommitsOutstanding = 6,
    /// A plugin breaks the contract, a pipeline fails a test, or nothing could be tested.
    NotConformant = 7,
    /// The state of a target, a host or the ledger does not allow the request.
    NotPossible = 8,
    /// `run --time-limit` ran out of time.
    TimeLimit = 9,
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
        Self::TimeLimit,
    ];

    /// The exit status of the process.
    pub fn number(self) -> u8 {
        self as u8
    }

    /// A one-line description for the help.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::Done => "success; for `run`, every decided epoch is committed",
            Self::Internal => "internal error: a bug, or a problem with this machine",
            Self::Usage => "the command line is wrong",
            Self::ConfigRefused => "the configuration or a plugin was refused; nothing was opened",
            Self::LedgerRefused => "the ledger cannot be used, or another host holds it",
            Self::PipelineStopped => {
                "a pipeline stopped with an error; its decided epochs are safe"
            }
            Self::CommitsOutstanding => {
                "stopped on request with commits outstanding; the next run commits them first"
            }
            Self::NotConformant => "`verify` and `test`: a case failed, or nothing could be tested",
            Self::NotPossible => {
                "the state of a target, a host or the ledger does not allow the request"
            }
            Self::TimeLimit => {
                "`run --time-limit` ran out of time; the next run goes on from there"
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
        weir_steps::codes::ALL,
    ]
    .concat()
}

/// The codes of the configuration and of the command line.
pub mod code {
    pub use weir_pipeline::codes::{CONFIG_EXPIRY_BUDGET, INTERNAL, TRANSACTION_NOT_OPEN};

    weir_protocol::codes! {
        CONFIG_UNREADABLE = "config-unreadable", User, Never, "The configuration file cannot be read.";
        CONFIG_SYNTAX = "config-syntax", User, Never, "The configuration file has invalid or unsupported YAML.";
        CONFIG_DUPLICATE_KEY = "config-duplicate-key", User, Never, "A key appears twice in one mapping.";
        CONFIG_UNKNOWN_KEY = "config-unknown-key", User, Never, "A key is unknown or in the wrong place.";
        CONFIG_MISSING_KEY = "config-missing-key", User, Never, "A required key is missing.";
        CONFIG_WRONG_TYPE = "config-wrong-type", User, Never, "A value has the wrong type.";
        CONFIG_BAD_VALUE = "config-bad-value", User, Never, "A value has the right type but is not allowed.";
        CONFIG_BAD_NAME = "config-bad-name", User, Never, "A pipeline or a sink has an invalid name.";
        CONFIG_MISSING_VARIABLE = "config-missing-variable", User, Never, "An environment variable that the configuration uses is not set.";
        CONFIG_BAD_VARIABLE = "config-bad-variable", User, Never, "The text between `${` and `}` is not a variable name.";
        CONFIG_SECRET_FILE = "config-secret-file", User, Never, "Weir cannot read a secret from the file that the configuration names.";
        CONFIG_PATH_MISSING = "config-path-missing", User, Never, "A folder or a file that the configuration names does not exist.";
        CONFIG_PLUGIN_MISSING = "config-plugin-missing", User, Never, "The plugin is neither built in nor in the plugin folder.";
        CONFIG_PLUGIN_BROKEN = "config-plugin-broken", Plugin, Never, "A plugin's config schema is not a valid JSON Schema.";
        CONFIG_PLUGIN_REFUSES = "config-plugin-refuses", User, Never, "A sink's config does not match its plugin's schema.";
        CONFIG_GUARANTEE = "config-guarantee", User, Never, "A plugin does not support the pipeline's delivery guarantee.";
        CONFIG_GRANT_MISSING = "config-grant-missing", User, Never, "A plugin needs a grant that its sink lacks.";
        CONFIG_BAD_GRANT = "config-bad-grant", User, Never, "A grant is invalid.";
        CONFIG_SAME_SINK = "config-same-sink", User, Never, "Two sinks of a pipeline write the same records to the same place.";
        CONFIG_CHANGES = "config-changes", User, Never, "A sink or a step would mistake the deletes of a change stream for rows.";
        CONFIG_STEP = "config-step", User, Never, "A step's program or config has a mistake.";
        CONFIG_NOT_ON_FLINK = "config-not-on-flink", User, Never, "A part of the pipeline cannot run on Flink.";
        USAGE_NO_WINDOW = "usage-no-window", User, Never, "The pipeline has no window to close.";
        USAGE_UNKNOWN_PIPELINE = "usage-unknown-pipeline", User, Never, "The configuration or the ledger has no such pipeline.";
        USAGE_BAD_LOG = "usage-bad-log", User, Never, "The log filter is not a level or a list of directives.";
        USAGE_UNKNOWN_CASE = "usage-unknown-case", User, Never, "The conformance suite has no such case.";
        USAGE_UNKNOWN_CODE = "usage-unknown-code", User, Never, "Weir has no such error code.";
        REPLAY_INCOMPLETE = "replay-incomplete", User, Never, "`weir replay` has not delivered every letter.";
        CHECK_NO_COLUMNS = "check-no-columns", User, Never, "`weir check --columns` found no records with fields.";
        INIT_NOT_WRITTEN = "init-not-written", User, Never, "`weir init` cannot create its file or folder.";
        INIT_BAD_TARGET = "init-bad-target", User, Never, "`weir init` cannot use the URL of `--to`.";
        INIT_NO_TABLE = "init-no-table", User, Never, "`weir init` finds no table in the source.";
        USAGE_BAD_NAME = "usage-bad-name", User, Never, "The name of a new project is invalid.";
        NEW_NOT_WRITTEN = "new-not-written", User, Never, "`weir new` cannot create the project.";
        NEW_NOT_UPDATED = "new-not-updated", User, Never, "`weir new --update` cannot replace the project's SDK.";
        DEV_NOT_POSSIBLE = "dev-not-possible", User, Never, "`weir dev` cannot run this project.";
        DEV_BUILD_FAILED = "dev-build-failed", User, Never, "The build command of `weir dev` has failed.";
        PLUGIN_DIGEST = "plugin-digest", User, Never, "A plugin's file does not have the expected SHA-256.";
        PLUGIN_NOT_FETCHED = "plugin-not-fetched", User, Later, "`weir plugins add` cannot get the plugin from its source.";
        PLUGIN_NOT_ADDED = "plugin-not-added", User, Never, "`weir plugins add` cannot put the plugin into the folder.";
        RELOAD_REFUSED = "reload-refused", User, Never, "The host refused a changed configuration, and keeps the old one.";
        VERIFY_TARGET = "verify-target", User, Never, "The plugin does not open with the config given to `weir verify`.";
        VERIFY_SAMPLE = "verify-sample", User, Never, "A record of the conformance suite is larger than the plugin takes in one batch.";
        VERIFY_COUNT = "verify-count", User, Never, "The command that counts the target's records for the conformance suite failed.";
        VERIFY_READ = "verify-read", User, Never, "The command that prints the target's records for the conformance suite failed.";
        USAGE_NOT_CONFIRMED = "usage-not-confirmed", User, Never, "An irreversible action was not confirmed.";
        ADMIN_MISSING = "admin-missing", User, Never, "The configuration has no admin server, so the command cannot reach the host.";
        ADMIN_CANNOT_LISTEN = "admin-cannot-listen", User, Never, "The admin server cannot listen on its address.";
        ADMIN_UNREACHABLE = "admin-unreachable", User, Later, "No running host answers at the address of the admin server.";
        ADMIN_BAD_REQUEST = "admin-bad-request", User, Never, "The admin server refused an invalid request.";
        CHECKPOINT_NOT_MADE = "checkpoint-not-made", User, Later, "A pipeline failed or ended before a checkpoint was made.";
        CHECKPOINT_TIMEOUT = "checkpoint-timeout", Target, Later, "Some targets did not commit a checkpoint in time.";
        REWIND_NOT_POSSIBLE = "rewind-not-possible", User, Never, "Weir cannot rewind the pipeline to that epoch.";
        BACKUP_NOT_MADE = "backup-not-made", Host, Later, "Weir could not copy the ledger.";
        STATE_NOT_COPIED = "state-not-copied", User, Never, "`weir copy-state` could not give a pipeline its whole state.";
        FLINK_MISSING = "flink-missing", User, Never, "Flink's command or Weir's connector is not installed.";
        FLINK_REFUSED = "flink-refused", User, Never, "Flink's command failed.";
        WORKER_PROTOCOL = "worker-protocol", Host, Never, "A worker got a frame that its protocol does not allow.",
            "Use the connector and the `weir` binary of the same version.";
        LEDGER_MISSING = "ledger-missing", User, Never, "There is no ledger yet.";
    }
}
