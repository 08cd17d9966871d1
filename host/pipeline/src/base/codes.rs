//! The error codes of a pipeline. Plugins, sources and the ledger list theirs in their own crates.

weir_protocol::codes! {
    RECORD_REJECTED = "record-rejected", User, Never, "A sink has permanently rejected a record.";
    RECORD_IDS_CHANGED = "record-ids-changed", User, Never, "An idempotent sink may already hold different records under the next record ids.",
        "Undo the change to the input or the steps, and correct only the rejected records, without adding or removing any. Or delete the listed records from the sink's target, and run `weir resolve PIPELINE ids --as lost`.";
    RECORD_IDS_SHARED = "record-ids-shared", User, Never, "Two pipelines would write different records with the same id to an idempotent sink.",
        "Set `record_ids: pipeline` in one of the two pipelines. If the sink does not store records by their ids, set `record_ids: source` in both.";
    ROUTE_MISSING = "route-missing", User, Never, "A record does not name a valid table for `route`.",
        "Correct `route.field` or `route.pattern`, or give the record a valid name in a `map` step. To continue past such records, add a `dead_letter` sink.";
    ROUTE_LIMIT = "route-limit", User, Never, "The records name more tables than `route.max_tables` allows.",
        "Raise `route.max_tables`, or leave tables out with `route.skip` or `route.pattern`.";
    ROUTE_SAME_TABLE = "route-same-table", User, Never, "Two routed tables could be the same table in the target.",
        "Give them clearly different names in a `map` step, or leave one out with `route.skip`.";
    TRANSACTION_LIMIT = "transaction-limit", User, Never, "An epoch of a routed pipeline needs more open transactions than its target allows.",
        "Raise the limit that the error message names. An epoch needs one transaction for each table, sink and lane, and other pipelines may share that limit.";
    TRANSACTION_LOST = "transaction-lost", Target, Never, "A target lost the same records of a completed checkpoint several times.";
    RANGE_GONE = "range-gone", User, Never, "The source no longer has records that Weir must read again.";
    RANGE_CHANGED = "range-changed", User, Never, "Records that Weir must read again have changed in the source.";
    DEAD_LETTER_THRESHOLD = "dead-letter-threshold", User, Never, "A pipeline has more dead letters than its configuration allows.";
    DEAD_LETTER_LIMIT = "dead-letter-limit", User, Never, "An epoch's dead letters are too many or too large.";
    NARROW_LIMIT = "narrow-limit", User, Never, "A target rejects so many records that Weir has stopped searching for them.";
    TRANSACTION_UNKNOWN = "transaction-unknown", User, Never, "A target no longer remembers a transaction of a completed checkpoint.";
    TRANSACTION_READ_AGAIN = "transaction-read-again", Target, Later, "A target lost or forgot a transaction of an incomplete checkpoint.";
    TRANSACTION_NOT_OPEN = "transaction-not-open", User, Never, "The transaction has no pending commit: it is committed, or its checkpoint is incomplete.";
    REWRITE_REFUSED = "rewrite-refused", User, Never, "Weir cannot safely abort a transaction of a completed checkpoint and write it again.",
        "Follow the advice in the error message. The transaction is unchanged, and Weir keeps retrying its commit.";
    TRANSACTION_TOO_LARGE = "transaction-too-large", User, Never, "A transaction on Flink would exceed the size limits of its sink.",
        "Shorten the checkpoint interval, raise the sink's parallelism, or limit the rate of the source.";
    UNSETTLED_OBLIGATIONS = "unsettled-obligations", User, Never, "With this configuration, Weir cannot commit or abort the transactions of earlier runs.";
    SINK_GAP = "sink-gap", User, Never, "A sink would miss records that the pipeline has already read.",
        "Restore the earlier sinks in the configuration. Or, to accept the gap, answer the question with `weir resolve`. \"Add a sink, or bring one back\" in docs/reference/operations.md shows how to fill a gap.";
    LEDGER_MAY_BE_OLDER = "ledger-may-be-older", User, Never, "The ledger may be a restored backup, and a target cannot show whether it has newer records.",
        "If a newer ledger exists, restore it together with its witness file. If you have only moved the ledger, or accept duplicates, answer the question with `weir resolve`.";
    FIELD_MISSING = "field-missing", User, Never, "A step reads a field that no record has.",
        "Correct the field's name in the step. If the field is optional, answer the question with `weir resolve`.";
    EARLIER_RUN = "earlier-run", User, Never, "A pipeline is new to its ledger, but it may have delivered its records before.",
        "If the ledger was lost or the pipeline was renamed, restore the ledger or the name. If the pipeline is really new, or you have emptied its targets, answer the question with `weir resolve`.";
    PIPELINE_MOVED = "pipeline-moved", User, Never, "The pipeline has moved to a Flink cluster.";
    MOVE_NOT_POSSIBLE = "move-not-possible", User, Never, "The state of the ledger or the cluster does not allow the move to or from Flink.";
    LEASE_HELD = "lease-held", User, Never, "Another host holds the ledger's lease.";
    PAUSE_INCOMPLETE = "pause-incomplete", User, Later, "A host still runs the paused pipeline, or the pipeline has pending commits or aborts.",
        "The pause stays in force, and the host keeps trying. Fix the target or the host that the message names, and run `weir pause` again to wait for the result.";
    PIPELINE_BUSY = "pipeline-busy", User, Later, "Another process is working on the paused pipeline.",
        "Wait until the other command has ended, and repeat yours. A command that waits for your confirmation counts as working.";
    PREPARED_WRONG = "prepared-wrong", Plugin, Never, "A prepared transaction does not match the records that Weir sent.";
    DECISION_TOO_LARGE = "decision-too-large", User, Never, "A checkpoint would be too large, because it lists too many splits or offset ranges.";
    CONFIG_EXPIRY_BUDGET = "config-expiry-budget", User, Never, "A target expires prepared transactions too soon for this pipeline.";
    STATE_GONE = "state-gone", User, Never, "A file with a window's state is missing or damaged.",
        "Restore the file, correct the option `state`, or run `weir copy-state`. To discard the open windows instead, answer the question with `weir resolve`.";
    STATE_TOO_LARGE = "state-too-large", User, Never, "A pipeline's open windows need more memory than `state.memory` allows.",
        "Raise `state.memory`. Or run `weir close PIPELINE`, and then use shorter windows or fewer keys.";
    STATE_FOLDER = "state-folder", User, Later, "Weir cannot read or write the folder or bucket of a window's state.",
        "Check the folder's permissions and free space, or the bucket and its credentials. Weir retries.";
    WINDOW_CHANGED = "window-changed", User, Never, "A window was added, changed or removed before the earlier records were delivered.",
        "Restore the earlier steps in the configuration. Run `weir close PIPELINE`, or `weir run` if those steps had no window. Then make the change again.";
    SPOOL_FOLDER = "spool-folder", User, Later, "Weir cannot read or write the spool folder of a deferred sink.",
        "Check the folder's permissions and free space. Weir retries. If one spool file stays unreadable, delete it, and Weir reads its records from the source again.";
    PART_REFUSED = "part-refused", User, Never, "The target of a deferred sink rejects a part (the records of one request).",
        "Fix the target so that it accepts the part, or give the pipeline a `dead_letter` whose limits allow the part's records. You can also answer the question with `weir resolve`. Weir retries, but a run without `follow` ends. A changed type in `types` does not apply to a waiting part: let its records become dead letters, and then use `weir replay`. If the part is too large, lower the sink's size limit, reload the host, and run `weir resolve PIPELINE LABEL --as lost`.";
    ROWS_REFUSED = "rows-refused", User, Never, "A table has rejected some rows after their checkpoint completed, and they cannot become dead letters.",
        "Give the pipeline a `dead_letter` whose limits allow these rows, and run it again. Or answer the question with `weir resolve`, and insert the rows yourself. The other rows of the transaction are committed.";
    MIGRATION_UNCLEAR = "migration-unclear", User, Never, "The source's schema has changed, and Weir cannot tell what that means for the rows of the copy.",
        "Look at the migration that the source has run, and follow the advice in the error message that fits it. `weir resync PIPELINE` is right for every migration. To continue at such changes, and accept a copy that may differ, set the pipeline's `on_migration: continue`.";
    RESYNC_INCOMPLETE = "resync-incomplete", User, Never, "`weir resync` was interrupted before it had recorded the pipeline's new offsets.",
        "Run `weir resync PIPELINE` again.";
    TABLE_STATEMENT = "table-statement", User, Never, "The source has dropped or renamed a table of which the pipeline keeps a copy.",
        "Answer the question with `weir resolve`, and then correct the copy with `weir compare PIPELINE --fix`. If the table is gone for good, delete its topic or leave it out of the pipeline.";
    FIX_PENDING = "fix-pending", User, Later, "`weir compare --fix` was interrupted, and its rows must reach the copy before any later event.",
        "Wait until the host has delivered them. If the sink rejects them, run `weir compare PIPELINE --fix` again, which first discards them.";
    INTERNAL = "internal", Host, Never, "The host had an internal error.";
}
