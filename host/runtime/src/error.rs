//! Error codes and exit codes. `weir explain <code>` shows the cause and the fix of each error.

pub mod connector;
pub mod pages;

use weir_protocol::Code;

pub use weir_service::exit::Exit;

/// Lists every error code that any crate of the host, or the Flink connector, can report.
pub fn all_codes() -> Vec<Code> {
    [
        code::ALL,
        connector::ALL,
        weir_config::codes::ALL,
        weir_service::codes::ALL,
        weir_verify::codes::ALL,
        weir_pipeline::codes::ALL,
        weir_ledger::codes::ALL,
        weir_sources::codes::ALL,
        weir_sources::kafka::codes::ALL,
        weir_records::codes::ALL,
        weir_steps::codes::ALL,
    ]
    .concat()
}

/// The error codes of the commands, and those of lower crates that a command reports itself.
pub mod code {
    pub use weir_config::codes::*;
    pub use weir_pipeline::codes::TRANSACTION_NOT_OPEN;
    pub use weir_service::codes::*;
    pub use weir_verify::codes::*;

    weir_protocol::codes! {
        USAGE_NO_WINDOW = "usage-no-window", User, Never, "The pipeline has no window to close.";
        USAGE_NOT_KAFKA = "usage-not-kafka", User, Never, "The command needs a pipeline that reads from Kafka.";
        USAGE_BAD_LOG = "usage-bad-log", User, Never, "The log filter is not a level or a list of directives.";
        USAGE_UNKNOWN_CASE = "usage-unknown-case", User, Never, "The conformance suite has no such case.";
        USAGE_UNKNOWN_CODE = "usage-unknown-code", User, Never, "Weir has no such error code.";
        REPLAY_INCOMPLETE = "replay-incomplete", User, Never, "`weir replay` has not delivered every dead letter.";
        CHECK_NO_COLUMNS = "check-no-columns", User, Never, "`weir check --columns` found no records with fields.";
        INIT_NOT_WRITTEN = "init-not-written", User, Never, "`weir init` cannot create its file or folder.";
        INIT_BAD_TARGET = "init-bad-target", User, Never, "`weir init` cannot use the URL of `--to`.";
        INIT_NO_TABLE = "init-no-table", User, Never, "`weir init` cannot infer a table from the source.";
        INIT_QUESTION = "init-question", User, Never, "The source can be read in several ways, and `weir init` has no terminal on which to ask.";
        USAGE_BAD_NAME = "usage-bad-name", User, Never, "The name of a new project is invalid.";
        NEW_NOT_WRITTEN = "new-not-written", User, Never, "`weir new` cannot create the project.";
        NEW_NOT_UPDATED = "new-not-updated", User, Never, "`weir new --update` cannot replace the project's SDK.";
        DEV_NOT_POSSIBLE = "dev-not-possible", User, Never, "`weir dev` cannot run this project.";
        DEV_BUILD_FAILED = "dev-build-failed", User, Never, "The build command of `weir dev` has failed.";
        PLUGIN_NOT_FETCHED = "plugin-not-fetched", User, Later, "`weir plugins add` cannot download or read the plugin.";
        PLUGIN_NOT_ADDED = "plugin-not-added", User, Never, "`weir plugins add` cannot put the plugin into the folder.";
        RELOAD_REFUSED = "reload-refused", User, Never, "The host refused a changed configuration, and keeps the old one.";
        RELOAD_NOT_MADE = "reload-not-made", User, Later, "The command cannot reach a running host to reload its configuration.",
            "Run the command on the machine and in the container of the active host, as its user. `weir status` names that host.";
        STANDBY_OUTDATED = "standby-outdated", User, Never, "A standby does not take over, because the active host has replaced the standby's configuration.";
        QUESTION_NOT_OPEN = "question-not-open", User, Never, "The pipeline has no such open question, or the question has no such choice.",
            "Run `weir resolve PIPELINE` to list the open questions and their choices.";
        USAGE_REMOVED_COMMAND = "usage-removed-command", User, Never, "The command was removed.",
            "Use the command that the error message names.";
        USAGE_NOT_CONFIRMED = "usage-not-confirmed", User, Never, "An irreversible action was not confirmed.";
        ADMIN_MISSING = "admin-missing", User, Never, "The configuration has no admin server, so the command cannot reach the host.";
        ADMIN_UNREACHABLE = "admin-unreachable", User, Later, "No running host responds at the address of the admin server.";
        REWIND_NOT_POSSIBLE = "rewind-not-possible", User, Never, "Weir cannot rewind the pipeline as requested.";
        MIGRATION_ANSWER = "migration-answer", User, Never, "The flags of `weir migration` do not fit the state of the pipeline.",
            "Run `weir migration PIPELINE` without flags to see the migration at which the pipeline has stopped. Name each column as the change events spell it.";
        FIX_NOT_POSSIBLE = "fix-not-possible", User, Never, "`weir compare --fix` cannot correct a copy, or was interrupted.",
            "Do what the error message says. The copy keeps its mark, and you can repeat the command at any time. `weir resync` works for every copy behind Debezium.";
        COMPARE_NOT_POSSIBLE = "compare-not-possible", User, Never, "`weir compare` cannot compare a copy with its source table.",
            "Follow the advice in the error message. Nothing has changed, and the other copies are still compared.";
        RESYNC_TABLE_EXISTS = "resync-table-exists", User, Never, "`weir resync` needs a new table, and the old one is still in its place.",
            "Run the statement in the error message, which renames the old table. Then run `weir resync PIPELINE` again. To keep the old table instead, run `weir resume PIPELINE`.";
        RESYNC_NOT_POSSIBLE = "resync-not-possible", User, Never, "A snapshot would not give the pipeline's targets everything that `weir resync` skips.",
            "Follow the advice in the error message. Usually, the sink or the topic that it names needs a pipeline of its own.";
        BACKUP_NOT_MADE = "backup-not-made", Host, Later, "Weir could not copy the ledger.";
        STATE_NOT_COPIED = "state-not-copied", User, Never, "`weir copy-state` could not copy all of a pipeline's state.";
        FLINK_MISSING = "flink-missing", User, Never, "Flink's command or Weir's connector is not installed.";
        FLINK_REFUSED = "flink-refused", User, Never, "Flink's command failed.";
        LEDGER_MISSING = "ledger-missing", User, Never, "There is no ledger yet.";
    }
}
