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
        /// You ran `weir close` on a pipeline that has no `window` step. Nothing was changed.
        ///
        /// **What to do:** Check the pipeline's name. If you have removed its window, put the
        /// window back, run `weir close PIPELINE`, and then remove it again.
        USAGE_NO_WINDOW = "usage-no-window", User, Never, "The pipeline has no window to close.";

        /// You ran `weir offsets`, or `weir rewind` with a time or offsets, on a pipeline that does
        /// not read from Kafka. Nothing was changed.
        ///
        /// **What to do:** List the pipeline's checkpoints with `weir epochs PIPELINE`, and return
        /// to one with `weir rewind PIPELINE --to EPOCH`.
        USAGE_NOT_KAFKA = "usage-not-kafka", User, Never, "The command needs a pipeline that reads from Kafka.";

        /// The value of `--log` or of the variable `WEIR_LOG` is invalid.
        ///
        /// **What to do:** Use a log level (`error`, `warn`, `info`, `debug` or `trace`), or
        /// directives such as `info,weir::plugin=debug`.
        USAGE_BAD_LOG = "usage-bad-log", User, Never, "The log filter is not a level or a list of directives.";

        /// The conformance suite of `weir verify` has no test case with this name.
        ///
        /// **What to do:** Pass the full name to `--only`. `weir verify --list` prints all cases.
        USAGE_UNKNOWN_CASE = "usage-unknown-case", User, Never, "The conformance suite has no such case.";

        /// The error code that you passed to `weir explain` does not exist.
        ///
        /// **What to do:** Copy the code from the brackets in `error[…]`.
        USAGE_UNKNOWN_CODE = "usage-unknown-code", User, Never, "Weir has no such error code.";

        /// [`weir replay`](../reference/dead-letters.md#replay) has not delivered every dead
        /// letter. It skipped some, a sink rejected some again, or the delivery was interrupted. No
        /// dead letter is lost.
        ///
        /// **What to do:** Fix the problem that the message describes, and run `weir replay` again.
        /// The command skips the dead letters that it has already replayed.
        REPLAY_INCOMPLETE = "replay-incomplete", User, Never, "`weir replay` has not delivered every dead letter.";

        /// `weir check --connect --columns` cannot infer a pipeline's columns. The source delivered
        /// no records within ten seconds, the steps dropped all records, or the records are neither
        /// JSON objects nor CSV rows.
        ///
        /// **What to do:** Run `weir run --dry` to see what the steps do to the first records. Add
        /// a few records to the source, or set its `format` to `json` or `csv`. You can also write
        /// `columns` yourself.
        CHECK_NO_COLUMNS = "check-no-columns", User, Never, "`weir check --columns` found no records with fields.";

        /// `weir init` could not write the configuration file, or the file already exists. If
        /// `--to` is a URL, the command adds to an existing file, unless that has a pipeline of the
        /// same name.
        ///
        /// **What to do:** If the file exists, move it away or run `weir init` in another folder.
        /// To add a second pipeline, pass a different `--name`. Otherwise, check the folder's
        /// permissions and free space.
        INIT_NOT_WRITTEN = "init-not-written", User, Never, "`weir init` cannot create its file or folder.";

        /// The URL in `weir init --to` is invalid or incomplete, or its scheme is unknown. For
        /// Doris, this error also occurs if the frontend (FE) does not return its list of backends
        /// (BEs). Nothing was written.
        ///
        /// **What to do:** Write `SCHEME://USER:PASSWORD@HOST:PORT/DATABASE` or `parquet:FOLDER`.
        /// Percent-encode `/`, `?` and `#` in a password. Check that the server is running, and
        /// that the user and password are correct.
        INIT_BAD_TARGET = "init-bad-target", User, Never, "`weir init` cannot use the URL of `--to`.";

        /// `weir init` has read the source, but cannot infer a table from it. The file is no table,
        /// the source has no record with fields, the records have too many fields, or most records
        /// cannot be decoded. Nothing was written.
        ///
        /// **What to do:** Follow the advice in the message. Alternatively, pass the name of a sink
        /// to `--to` instead of a URL, and write the source's options yourself.
        INIT_NO_TABLE = "init-no-table", User, Never, "`weir init` cannot infer a table from the source.";

        /// The source can be read in several ways, for example with or without a header, and
        /// `weir init` has no terminal on which to [ask](../reference/init.md#questions). Nothing
        /// was written.
        ///
        /// **What to do:** For each question in the message, add the flags of one choice to the
        /// command, and run it again.
        INIT_QUESTION = "init-question", User, Never, "The source can be read in several ways, and `weir init` has no terminal on which to ask.";

        /// The name that you passed to `weir new` is not a valid name for a sink.
        ///
        /// **What to do:** Use at most 64 lower-case letters, digits and `-`, and begin with a
        /// letter. The names `weir` and `weir-sdk` are reserved for the SDK.
        USAGE_BAD_NAME = "usage-bad-name", User, Never, "The name of a new project is invalid.";

        /// `weir new` could not write the project, or one of its files already exists.
        ///
        /// **What to do:** Choose another name, or move away the files that the message lists. To
        /// update the SDK of an existing project, run `weir new --update` in its folder. Otherwise,
        /// check the folder's permissions and free space.
        NEW_NOT_WRITTEN = "new-not-written", User, Never, "`weir new` cannot create the project.";

        /// `weir new --update` replaces the project's `weir/` folder only if `weir new` wrote it,
        /// and you have not added or edited a file in it.
        ///
        /// **What to do:** Run the command in the project's folder. Move or delete the files that
        /// the message lists. If the project no longer has a `weir/` folder, run
        /// `weir new --update --lang LANGUAGE`.
        NEW_NOT_UPDATED = "new-not-updated", User, Never, "`weir new --update` cannot replace the project's SDK.";

        /// `weir dev` cannot run this project. The configuration file is missing, another
        /// `weir dev` is running in the project, the folder is not writable, or a pipeline reads
        /// from Kafka.
        ///
        /// **What to do:** Run only one `weir dev` at a time, in a project folder that you can
        /// write to. Let the pipelines read sample records from files or from the `generate`
        /// source.
        DEV_NOT_POSSIBLE = "dev-not-possible", User, Never, "`weir dev` cannot run this project.";

        /// The build command of `weir dev` has failed.
        ///
        /// **What to do:** Fix the error that the build has printed, and save the file. The default
        /// build command is `make`; use `--build` to choose another one.
        DEV_BUILD_FAILED = "dev-build-failed", User, Never, "The build command of `weir dev` has failed.";

        /// `weir plugins add` cannot download or read the plugin. The message shows the cause.
        ///
        /// **What to do:** Check the address and the credentials, and try again.
        PLUGIN_NOT_FETCHED = "plugin-not-fetched", User, Later, "`weir plugins add` cannot download or read the plugin.";

        /// `weir plugins add` cannot install the plugin into the plugin folder.
        ///
        /// **What to do:** Follow the advice in the message. Check the plugin's name, and that you
        /// can write to the folder.
        PLUGIN_NOT_ADDED = "plugin-not-added", User, Never, "`weir plugins add` cannot put the plugin into the folder.";

        /// A reload has found errors in the configuration, or a changed sink cannot be opened. The
        /// host keeps running with the old configuration. If a server has rejected the new
        /// credentials, Weir repeats the reload for 10 minutes, so you only need to change the
        /// server.
        ///
        /// **What to do:** Run `weir check --connect` to list the errors, and correct them. If the
        /// host runs without `--watch`, run `weir reload`.
        RELOAD_REFUSED = "reload-refused", User, Never, "The host refused a changed configuration, and keeps the old one.";

        /// `weir reload` sends a signal to the active host. No host is running, or the signal
        /// cannot reach it.
        RELOAD_NOT_MADE = "reload-not-made", User, Later, "The command cannot reach a running host to reload its configuration.",
            "Run the command on the machine and in the container of the active host, as its user. `weir status` names that host.";

        /// The active host has switched to another configuration, and this standby's files do not
        /// hold that configuration. The standby does not take over, because its old configuration
        /// could leave a new sink without records, or run a pipeline that you have removed.
        ///
        /// **What to do:** Copy the active host's configuration and plugins to the standby, which
        /// then loads them without a signal. If you want to return to the old configuration,
        /// restart the standby.
        STANDBY_OUTDATED = "standby-outdated", User, Never, "A standby does not take over, because the active host has replaced the standby's configuration.";

        /// `weir resolve` was given an id that belongs to no open
        /// [question](../reference/questions.md) of the pipeline, or a choice that the question
        /// does not offer.
        QUESTION_NOT_OPEN = "question-not-open", User, Never, "The pipeline has no such open question, or the question has no such choice.",
            "Run `weir resolve PIPELINE` to list the open questions and their choices.";

        /// The commands `weir rewrite` and `weir rekey` have become choices of `weir resolve`.
        USAGE_REMOVED_COMMAND = "usage-removed-command", User, Never, "The command was removed.",
            "Use the command that the error message names.";

        /// The command needs your confirmation, but you did not type `yes`, or it had no terminal.
        /// Nothing was changed.
        ///
        /// **What to do:** Read the consequences that the command prints. To accept them, type
        /// `yes`, or pass `--yes` in a script.
        USAGE_NOT_CONFIRMED = "usage-not-confirmed", User, Never, "An irreversible action was not confirmed.";

        /// `weir checkpoint` needs the admin server, but the configuration has no `admin` option.
        ///
        /// **What to do:** Add `admin: 127.0.0.1:8077`, or another free port, and restart the host.
        /// If the host already listens on an address, pass it with `--admin ADDRESS:PORT`.
        ADMIN_MISSING = "admin-missing", User, Never, "The configuration has no admin server, so the command cannot reach the host.";

        /// No host responds at the address of the admin server. The host is not running, it uses
        /// another configuration, or another program listens on that address.
        ///
        /// **What to do:** Start `weir run` with this configuration, or pass the host's address
        /// with `--admin ADDRESS:PORT`. `weir status` shows which process is running the pipelines.
        ADMIN_UNREACHABLE = "admin-unreachable", User, Later, "No running host responds at the address of the admin server.";

        /// Weir cannot rewind the pipeline to this place. Nothing was changed. A rewind has these
        /// requirements:
        ///
        /// * All transactions of completed checkpoints must be committed.
        /// * The ledger must still have the source positions of the epoch. It keeps only the newest
        ///   checkpoints, back to one that holds a full snapshot of the positions.
        /// * If the pipeline has a window, the state files of the epoch must still exist.
        /// * For a rewind to a time or to offsets, the pipeline must have no window, and no
        ///   idempotent sink after steps.
        ///
        /// **What to do:** Choose one of the epochs that the message lists. The ledger always keeps
        /// epoch 0, which is the beginning. If commits are pending, run `weir pause PIPELINE`,
        /// which waits for them, and try again.
        REWIND_NOT_POSSIBLE = "rewind-not-possible", User, Never, "Weir cannot rewind the pipeline as requested.";

        /// The pipeline has not stopped at a migration, or a flag of `weir migration` names a
        /// column that the source does not have before or after it. Nothing was changed.
        MIGRATION_ANSWER = "migration-answer", User, Never, "The flags of `weir migration` do not fit the state of the pipeline.",
            "Run `weir migration PIPELINE` without flags to see the migration at which the pipeline has stopped. Name each column as the change events spell it.";

        /// [`weir compare --fix`](../reference/compare.md#fix-the-rows-that-differ) cannot correct
        /// a copy, or was interrupted.
        FIX_NOT_POSSIBLE = "fix-not-possible", User, Never, "`weir compare --fix` cannot correct a copy, or was interrupted.",
            "Do what the error message says. The copy keeps its mark, and you can repeat the command at any time. `weir resync` works for every copy behind Debezium.";

        /// [`weir compare`](../reference/compare.md) cannot compare a copy with its source table.
        COMPARE_NOT_POSSIBLE = "compare-not-possible", User, Never, "`weir compare` cannot compare a copy with its source table.",
            "Follow the advice in the error message. Nothing has changed, and the other copies are still compared.";

        /// [`weir resync`](../reference/migrations.md#resync) needs a new table, and the old one is
        /// still in its place. The first call always ends like this. It has paused the pipeline,
        /// and changed nothing else.
        RESYNC_TABLE_EXISTS = "resync-table-exists", User, Never, "`weir resync` needs a new table, and the old one is still in its place.",
            "Run the statement in the error message, which renames the old table. Then run `weir resync PIPELINE` again. To keep the old table instead, run `weir resume PIPELINE`.";

        /// A snapshot would not give the pipeline's targets everything that `weir resync` skips.
        /// For example, the pipeline also writes an archive of all events. Nothing was changed.
        RESYNC_NOT_POSSIBLE = "resync-not-possible", User, Never, "A snapshot would not give the pipeline's targets everything that `weir resync` skips.",
            "Follow the advice in the error message. Usually, the sink or the topic that it names needs a pipeline of its own.";

        /// The backup file or its `.state` folder already exists, the destination folder is missing
        /// or read-only, the disk is full, or a file with window state is missing. The ledger is
        /// unchanged, and no partial backup remains.
        ///
        /// **What to do:** Choose a file name that does not exist yet, on a disk with enough free
        /// space.
        BACKUP_NOT_MADE = "backup-not-made", Host, Later, "Weir could not copy the ledger.";

        /// `weir copy-state` cannot read the old location or write to the new one, or a state file
        /// that the ledger needs is in neither. The old location is unchanged.
        ///
        /// **What to do:** Stop all hosts, and set the new location in the configuration. Then run
        /// the command again, and pass the old location to `--from`: either the earlier value of
        /// `state.folder`, or the word `ledger`.
        STATE_NOT_COPIED = "state-not-copied", User, Never, "`weir copy-state` could not copy all of a pipeline's state.";

        /// `weir flink` cannot find Flink's `bin/flink` command, or Weir's connector,
        /// `weir-flink.jar`.
        ///
        /// **What to do:** Specify Flink's folder with `--flink-home` or the variable `FLINK_HOME`,
        /// and the connector with `--jar`.
        FLINK_MISSING = "flink-missing", User, Never, "Flink's command or Weir's connector is not installed.";

        /// Flink's command could not reach the cluster, build the job, or submit it. The message
        /// shows Flink's reasons, and says whether the ledger has already recorded the pipeline as
        /// moved.
        ///
        /// **What to do:** Fix the cause. `--log debug` shows Flink's full output. If the ledger
        /// has recorded the move but `flink list` shows no job, submit with `--again`.
        FLINK_REFUSED = "flink-refused", User, Never, "Flink's command failed.";

        /// The ledger does not exist yet. The first `weir run` creates it. Commands that only read
        /// the ledger do not create its file or its PostgreSQL schema.
        ///
        /// **What to do:** Run the pipelines once, or correct the ledger's path or URL. If the
        /// pipelines have run before, find their ledger first, because a new ledger can duplicate
        /// records.
        LEDGER_MISSING = "ledger-missing", User, Never, "There is no ledger yet.";
    }
}
