//! The error codes of a pipeline. Plugins, sources and the ledger list theirs in their own crates.

weir_protocol::codes! {
    /// A sink has permanently rejected a record, for example because of a missing column or a value
    /// that is out of range. The pipeline stops if it has no dead-letter queue (DLQ), or if the
    /// DLQ's sink rejects the dead letter too. The checkpoint that contains the record does not
    /// complete.
    ///
    /// **What to do:** Add a `dead_letter` sink, or correct the record, the sink's config or the
    /// target's table. Then restart Weir, which continues from the last completed checkpoint.
    ///
    /// If you edit a source file, [change only records that Weir has not yet
    /// delivered](../reference/file-source.md#correct-a-file).
    RECORD_REJECTED = "record-rejected", User, Never, "A sink has permanently rejected a record.";

    /// An idempotent sink stores each record under an id that contains the record's number. Its
    /// target may already hold records of an incomplete checkpoint, and a change to the input or
    /// the steps may have shifted the numbers since then. The next records could therefore
    /// overwrite different records, so Weir has written nothing.
    ///
    /// If you are sure that every record has kept its number, run
    /// `weir resolve PIPELINE ids --as committed` instead.
    RECORD_IDS_CHANGED = "record-ids-changed", User, Never, "An idempotent sink may already hold different records under the next record ids.",
        "Undo the change to the input or the steps, and correct only the rejected records, without adding or removing any. Or delete the listed records from the sink's target, and run `weir resolve PIPELINE ids --as lost`.";

    /// Two pipelines would write different records with the same id to an idempotent sink. They
    /// read the same input through different steps, and [their record
    /// ids](../reference/steps.md#record-numbers) do not include the pipeline's name. Nothing was
    /// written.
    ///
    /// Records that the pipeline has already written keep their old ids.
    RECORD_IDS_SHARED = "record-ids-shared", User, Never, "Two pipelines would write different records with the same id to an idempotent sink.",
        "Set `record_ids: pipeline` in one of the two pipelines. If the sink does not store records by their ids, set `record_ids: source` in both.";

    /// A record does not name a valid table for `route`. Its field is missing, or is neither text
    /// nor a whole number, or the name does not match `route.pattern`.
    ROUTE_MISSING = "route-missing", User, Never, "A record does not name a valid table for `route`.",
        "Correct `route.field` or `route.pattern`, or give the record a valid name in a `map` step. To continue past such records, add a `dead_letter` sink.";

    /// The records name more tables than `route.max_tables` allows. Check first that `route.field`
    /// is the right field, and not one with a new value in each record.
    ROUTE_LIMIT = "route-limit", User, Never, "The records name more tables than `route.max_tables` allows.",
        "Raise `route.max_tables`, or leave tables out with `route.skip` or `route.pattern`.";

    /// Two routed names could be the same table in the target, for example because they differ only
    /// in case.
    ROUTE_SAME_TABLE = "route-same-table", User, Never, "Two routed tables could be the same table in the target.",
        "Give them clearly different names in a `map` step, or leave one out with `route.skip`.";

    /// An epoch of a pipeline with `route` needs more open transactions than its target allows,
    /// although Weir has shortened it to 500 records.
    TRANSACTION_LIMIT = "transaction-limit", User, Never, "An epoch of a routed pipeline needs more open transactions than its target allows.",
        "Raise the limit that the error message names. An epoch needs one transaction for each table, sink and lane, and other pipelines may share that limit.";

    /// A target has lost the same records of a completed checkpoint several times, although Weir
    /// wrote them again after each loss.
    ///
    /// **What to do:** Raise the target's timeout for prepared transactions, and check whether
    /// another program aborts them. Then restart Weir.
    TRANSACTION_LOST = "transaction-lost", Target, Never, "A target lost the same records of a completed checkpoint several times.";

    /// A target has lost a transaction of a completed checkpoint, and the source no longer has its
    /// records. A file was deleted, truncated or replaced, or Kafka's retention or compaction has
    /// removed the records.
    ///
    /// **What to do:** If the source is a file or an object, put the original back, and restart
    /// Weir. If that is impossible, as with Kafka, load the affected records into the target in
    /// some other way, and then run `weir resolve PIPELINE LABEL --as committed`.
    RANGE_GONE = "range-gone", User, Never, "The source no longer has records that Weir must read again.";

    /// A target has lost a transaction of a completed checkpoint, and the source now returns
    /// different records for it. Weir writes none of them.
    ///
    /// **What to do:** Restore the file's earlier contents, or the earlier configuration of the
    /// source and the steps, and restart Weir. If that is impossible, load the records that the
    /// message lists into the target in some other way, and then run
    /// `weir resolve PIPELINE LABEL --as committed`.
    RANGE_CHANGED = "range-changed", User, Never, "Records that Weir must read again have changed in the source.";

    /// The dead letters would exceed `stop_after` or `stop_at_share` within the period
    /// `dead_letter.window`. The checkpoint does not complete, and nothing is lost.
    ///
    /// **What to do:** Read the reasons in the message. Many similar reasons suggest a wrong
    /// schema, encoding or file. Fix the cause, or raise `stop_after` or `stop_at_share` under
    /// `dead_letter`. Then restart Weir, which reads the records again.
    DEAD_LETTER_THRESHOLD = "dead-letter-threshold", User, Never, "A pipeline has more dead letters than its configuration allows.";

    /// One lane has more than 20,000 dead letters in one epoch, or more than 64 MiB of them, and
    /// shorter epochs have not helped or are impossible. The checkpoint does not complete, and
    /// nothing is lost.
    ///
    /// **What to do:** Correct the records or the sinks. If you expect this many dead letters, make
    /// epochs and batches smaller with `checkpoint: { records: … }`.
    DEAD_LETTER_LIMIT = "dead-letter-limit", User, Never, "An epoch's dead letters are too many or too large.";

    /// A target rejected a whole transaction without saying which records are bad. Weir searched
    /// for the bad records, and found more of them in one epoch than `narrow_at_most` allows. The
    /// checkpoint does not complete, and nothing is lost.
    ///
    /// **What to do:** Compare the target's schema with the records, correct the schema or the
    /// records, and restart Weir. To accept the records as dead letters, raise `narrow_at_most`
    /// under `dead_letter`, or make epochs smaller.
    NARROW_LIMIT = "narrow-limit", User, Never, "A target rejects so many records that Weir has stopped searching for them.";

    /// A target no longer remembers a transaction of a completed checkpoint, so Weir cannot tell
    /// whether it was committed.
    ///
    /// **What to do:** Look for the transaction's records in the target;
    /// `weir epochs PIPELINE --json` lists their positions in the source. If they are there, run
    /// `weir resolve PIPELINE LABEL --as committed`. If they are not, use `--as lost`. If you
    /// report the wrong outcome, the records are lost or duplicated.
    TRANSACTION_UNKNOWN = "transaction-unknown", User, Never, "A target no longer remembers a transaction of a completed checkpoint.";

    /// With at-least-once delivery, a target has lost or forgotten a transaction whose checkpoint
    /// had not completed.
    ///
    /// **What to do:** No action is needed: Weir writes the records again, which may duplicate
    /// them. If this happens often, raise the target's timeout for prepared transactions.
    TRANSACTION_READ_AGAIN = "transaction-read-again", Target, Later, "A target lost or forgot a transaction of an incomplete checkpoint.";

    /// `weir resolve` accepts only a transaction whose checkpoint has completed and whose commit is
    /// still pending. This transaction is already committed, or its checkpoint has not completed.
    ///
    /// A pipeline also restarts with this code if you resolve a lost transaction as committed while
    /// Weir is writing its records again. Weir then aborts the new transaction by itself.
    ///
    /// **What to do:** For `weir resolve`, use a label that `weir transactions PIPELINE` lists. If
    /// a pipeline restarts with this code, no action is needed.
    TRANSACTION_NOT_OPEN = "transaction-not-open", User, Never, "The transaction has no pending commit: it is committed, or its checkpoint is incomplete.";

    /// Weir cannot [rewrite](../reference/operations.md#a-commit-never-succeeds) this transaction,
    /// because its records might be lost or duplicated.
    REWRITE_REFUSED = "rewrite-refused", User, Never, "Weir cannot safely abort a transaction of a completed checkpoint and write it again.",
        "Follow the advice in the error message. The transaction is unchanged, and Weir keeps retrying its commit.";

    /// On Flink, a transaction would exceed the size limits of its sink before Flink's next
    /// checkpoint. The transaction is not committed.
    TRANSACTION_TOO_LARGE = "transaction-too-large", User, Never, "A transaction on Flink would exceed the size limits of its sink.",
        "Shorten the checkpoint interval, raise the sink's parallelism, or limit the rate of the source.";

    /// Weir cannot commit or abort the transactions of earlier runs. Their pipeline, sink, target
    /// or source is no longer configured, or the new version of the plugin cannot read their
    /// handles.
    ///
    /// **What to do:** Run Weir with the earlier configuration and plugins until
    /// `weir transactions PIPELINE` shows no pending commits or aborts. Then make your change. If a
    /// target was only renamed, add `same_target` to the pipeline. If the target is permanently
    /// gone, answer the question with `weir resolve`.
    UNSETTLED_OBLIGATIONS = "unsettled-obligations", User, Never, "With this configuration, Weir cannot commit or abort the transactions of earlier runs.";

    /// A sink was added, has come back, or writes to another target. It would not get the records
    /// that the pipeline has read without it.
    SINK_GAP = "sink-gap", User, Never, "A sink would miss records that the pipeline has already read.",
        "Restore the earlier sinks in the configuration. Or, to accept the gap, answer the question with `weir resolve`. \"Add a sink, or bring one back\" in docs/reference/operations.md shows how to fill a gap.";

    /// A SQLite ledger lacks its witness file, so it may be a restored backup. One of the targets
    /// cannot show whether it has records that this ledger does not know, so Weir could duplicate
    /// them.
    LEDGER_MAY_BE_OLDER = "ledger-may-be-older", User, Never, "The ledger may be a restored backup, and a target cannot show whether it has newer records.",
        "If a newer ledger exists, restore it together with its witness file. If you have only moved the ledger, or accept duplicates, answer the question with `weir resolve`.";

    /// A window or a `format` step reads a field that none of the first records has. If its name is
    /// misspelt, the results would hold only null for it.
    FIELD_MISSING = "field-missing", User, Never, "A step reads a field that no record has.",
        "Correct the field's name in the step. If the field is optional, answer the question with `weir resolve`.";

    /// The ledger has no checkpoint of this pipeline, but Weir has found [a sign of an earlier
    /// run](../reference/questions.md#a-pipeline-that-may-have-run-before). It has delivered
    /// nothing, because it could duplicate records.
    EARLIER_RUN = "earlier-run", User, Never, "A pipeline is new to its ledger, but it may have delivered its records before.",
        "If the ledger was lost or the pipeline was renamed, restore the ledger or the name. If the pipeline is really new, or you have emptied its targets, answer the question with `weir resolve`.";

    /// `weir flink submit` has moved this pipeline to Flink, so `weir run` would write the job's
    /// records a second time. The host's other pipelines keep running.
    ///
    /// **What to do:** Remove the pipeline from the host's configuration. To move it back instead,
    /// stop the job with `flink stop`, and run `weir flink revert PIPELINE --savepoint PATH`.
    PIPELINE_MOVED = "pipeline-moved", User, Never, "The pipeline has moved to a Flink cluster.";

    /// Weir cannot move the pipeline to Flink or back. The pipeline has pending commits, pending
    /// aborts or open windows, it has already moved, or the cluster still runs its job. Nothing was
    /// changed.
    ///
    /// **What to do:** Follow the advice in the message. If commits or aborts are pending, run
    /// `weir pause PIPELINE`, which finishes them. To continue a pipeline that has already moved,
    /// pass `--savepoint`.
    MOVE_NOT_POSSIBLE = "move-not-possible", User, Never, "The state of the ledger or the cluster does not allow the move to or from Flink.";

    /// Another host holds the ledger's lease. Commands such as `weir reset`, `weir rewind` and
    /// `weir close` report this error if a host is running and the pipeline is not paused.
    /// `weir run` reports it only with `--no-wait`.
    ///
    /// **What to do:** Run `weir pause PIPELINE`, or stop the host, and then repeat the command. If
    /// you want to start a standby host, run `weir run` without `--no-wait`. It then waits, and
    /// takes over when the other host ends.
    LEASE_HELD = "lease-held", User, Never, "Another host holds the ledger's lease.";

    /// The pause is not complete: the host still runs the pipeline, or commits or aborts are
    /// pending. A target can expire a transaction whose commit is pending, even during a pause. If
    /// the host is frozen or its machine is gone, a new `weir run` takes over and completes the
    /// pause.
    PAUSE_INCOMPLETE = "pause-incomplete", User, Later, "A host still runs the paused pipeline, or the pipeline has pending commits or aborts.",
        "The pause stays in force, and the host keeps trying. Fix the target or the host that the message names, and run `weir pause` again to wait for the result.";

    /// Another command is working on the paused pipeline, or the host is still finishing its
    /// transactions. Nothing was changed. A command that is frozen, or whose machine is gone,
    /// blocks others for only 10 seconds.
    PIPELINE_BUSY = "pipeline-busy", User, Later, "Another process is working on the paused pipeline.",
        "Wait until the other command has ended, and repeat yours. A command that waits for your confirmation counts as working.";

    /// A prepared transaction does not match the records that Weir sent. The target reports a
    /// different number of records, or the plugin's response is inconsistent. The checkpoint does
    /// not complete.
    ///
    /// **What to do:** Check the target, and any proxy that could truncate a request. If both work
    /// correctly, send the message to the plugin's author.
    PREPARED_WRONG = "prepared-wrong", Plugin, Never, "A prepared transaction does not match the records that Weir sent.";

    /// A checkpoint exceeds the ledger's limit of 16 MiB, because it lists too many splits or
    /// ranges of records. A file source reaches that limit at about 45,000 files. The checkpoint
    /// does not complete.
    ///
    /// **What to do:** Use fewer, larger files, or divide the folders among several pipelines. To
    /// continue now, give the pipeline a new name and a pattern that matches only the unread files.
    DECISION_TOO_LARGE = "decision-too-large", User, Never, "A checkpoint would be too large, because it lists too many splits or offset ranges.";

    /// A target's timeout for prepared transactions is so short that a single failure could exceed
    /// it.
    ///
    /// **What to do:** Raise the target's timeout for prepared transactions, or shorten
    /// `checkpoint.interval`, `restart.max_backoff` or `limits.call`.
    CONFIG_EXPIRY_BUDGET = "config-expiry-budget", User, Never, "A target expires prepared transactions too soon for this pipeline.";

    /// A window's file that the ledger refers to is missing or damaged. The `.state` files hold the
    /// open windows. A `.rows` or `.late` file holds output of the window that a sink has not yet
    /// committed.
    ///
    /// You can discard only a `.state` file. The records that it has aggregated then appear in no
    /// result row, and further records for the same windows count as late.
    STATE_GONE = "state-gone", User, Never, "A file with a window's state is missing or damaged.",
        "Restore the file, correct the option `state`, or run `weir copy-state`. To discard the open windows instead, answer the question with `weir resolve`.";

    /// The open windows need more memory than `state.memory` allows. Either they have too many
    /// groups (distinct values of `by`), or one split holds back the watermark, so that no window
    /// closes. The state of the last completed checkpoint is safe.
    STATE_TOO_LARGE = "state-too-large", User, Never, "A pipeline's open windows need more memory than `state.memory` allows.",
        "Raise `state.memory`. Or run `weir close PIPELINE`, and then use shorter windows or fewer keys.";

    /// Weir cannot read or write the folder or bucket that holds a window's state, so no checkpoint
    /// can complete.
    STATE_FOLDER = "state-folder", User, Later, "Weir cannot read or write the folder or bucket of a window's state.",
        "Check the folder's permissions and free space, or the bucket and its credentials. Weir retries.";

    /// A window was removed, or its `time`, `every`, `by` or `rows` was changed, before Weir had
    /// written all of the window's rows. This error also occurs if you add a window while Weir
    /// still has to write the records of a lost transaction again.
    WINDOW_CHANGED = "window-changed", User, Never, "A window was added, changed or removed before the earlier records were delivered.",
        "Restore the earlier steps in the configuration. Run `weir close PIPELINE`, or `weir run` if those steps had no window. Then make the change again.";

    /// Weir cannot read or write the [spools](../reference/deferred-sinks.md#spools) of a deferred
    /// sink. No checkpoint can complete until it can.
    SPOOL_FOLDER = "spool-folder", User, Later, "Weir cannot read or write the spool folder of a deferred sink.",
        "Check the folder's permissions and free space. Weir retries. If one spool file stays unreadable, delete it, and Weir reads its records from the source again.";

    /// The target of a [deferred sink](../reference/deferred-sinks.md#refused-parts) rejects a
    /// part, which is one request, and its records cannot become dead letters. A run also ends with
    /// this code if the target has rejected all its parts.
    PART_REFUSED = "part-refused", User, Never, "The target of a deferred sink rejects a part (the records of one request).",
        "Fix the target so that it accepts the part, or give the pipeline a `dead_letter` whose limits allow the part's records. You can also answer the question with `weir resolve`. Weir retries, but a run without `follow` ends. A changed type in `types` does not apply to a waiting part: let its records become dead letters, and then use `weir replay`. If the part is too large, lower the sink's size limit, reload the host, and run `weir resolve PIPELINE LABEL --as lost`.";

    /// PostgreSQL or MySQL has rejected some rows at the commit, for example because of a foreign
    /// key. The pipeline has no dead-letter queue that can take them, so they wait in the table
    /// that the message names.
    ROWS_REFUSED = "rows-refused", User, Never, "A table has rejected some rows after their checkpoint completed, and they cannot become dead letters.",
        "Give the pipeline a `dead_letter` whose limits allow these rows, and run it again. Or answer the question with `weir resolve`, and insert the rows yourself. The other rows of the transaction are committed.";

    /// The schema of a CDC source has changed, and Weir cannot tell what that means for the rows of
    /// the copy. [Migrations of the source](../reference/migrations.md#when-the-pipeline-stops)
    /// explains each case. All events before the migration are committed, and none after it.
    MIGRATION_UNCLEAR = "migration-unclear", User, Never, "The source's schema has changed, and Weir cannot tell what that means for the rows of the copy.",
        "Look at the migration that the source has run, and follow the advice in the error message that fits it. `weir resync PIPELINE` is right for every migration. To continue at such changes, and accept a copy that may differ, set the pipeline's `on_migration: continue`.";

    /// `weir resync` was interrupted before it had recorded the pipeline's new offsets. The
    /// pipeline does not start, because it could write older events to its new tables.
    RESYNC_INCOMPLETE = "resync-incomplete", User, Never, "`weir resync` was interrupted before it had recorded the pipeline's new offsets.",
        "Run `weir resync PIPELINE` again.";

    /// The source has [dropped or renamed](../reference/cdc.md#other-statements) a table of which
    /// the pipeline keeps a copy.
    TABLE_STATEMENT = "table-statement", User, Never, "The source has dropped or renamed a table of which the pipeline keeps a copy.",
        "Answer the question with `weir resolve`, and then correct the copy with `weir compare PIPELINE --fix`. If the table is gone for good, delete its topic or leave it out of the pipeline.";

    /// `weir compare --fix` was interrupted, and its rows must reach the copy before any later
    /// event.
    FIX_PENDING = "fix-pending", User, Later, "`weir compare --fix` was interrupted, and its rows must reach the copy before any later event.",
        "Wait until the host has delivered them. If the sink rejects them, run `weir compare PIPELINE --fix` again, which first discards them.";

    /// The host had an internal error. The cause is a bug, or the operating system did not provide
    /// a basic resource, such as a thread or random bytes.
    ///
    /// **What to do:** Restart Weir. The records of all completed checkpoints are safe. Report the
    /// error to Weir's maintainers, with the log.
    INTERNAL = "internal", Host, Never, "The host had an internal error.";
}
