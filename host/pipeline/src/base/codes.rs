//! The error codes of a pipeline. Plugins, sources and the ledger list theirs in their own crates.

weir_protocol::codes! {
    RECORD_REJECTED = "record-rejected", User, Never, "A sink has permanently rejected a record.";
    RECORD_IDS_CHANGED = "record-ids-changed", User, Never, "An idempotent sink may hold other records under the ids that come next.",
        "Undo the change, and correct only the refused records, each in its place. Or delete the named records from the sink, and run `weir resolve PIPELINE ids --as lost`.";
    RECORD_IDS_SHARED = "record-ids-shared", User, Never, "Two pipelines would give one id to different records in an idempotent sink.",
        "Write `record_ids: pipeline` in one of the two pipelines. If the sink does not store records by their ids, write `record_ids: source` in both.";
    TRANSACTION_LOST = "transaction-lost", Target, Never, "A target lost the same decided records several times.";
    RANGE_GONE = "range-gone", User, Never, "The source no longer has records that Weir must replay.";
    RANGE_CHANGED = "range-changed", User, Never, "Records that Weir must replay have changed.";
    DEAD_LETTER_THRESHOLD = "dead-letter-threshold", User, Never, "A pipeline has more dead letters than it allows.";
    DEAD_LETTER_LIMIT = "dead-letter-limit", User, Never, "An epoch's dead letters are too many or too large.";
    NARROW_LIMIT = "narrow-limit", User, Never, "A target refuses more records than Weir may search for.";
    TRANSACTION_UNKNOWN = "transaction-unknown", User, Never, "A target no longer remembers a decided transaction.";
    TRANSACTION_READ_AGAIN = "transaction-read-again", Target, Later, "A target lost or forgot an undecided transaction.";
    TRANSACTION_NOT_OPEN = "transaction-not-open", User, Never, "The transaction is either undecided or already confirmed.";
    REWRITE_REFUSED = "rewrite-refused", User, Never, "Weir cannot safely abort a decided transaction and write it again.",
        "Do what the message says. The transaction stays as it is, and Weir retries its commit.";
    TRANSACTION_TOO_LARGE = "transaction-too-large", User, Never, "A transaction on Flink would exceed the bounds of its sink.",
        "Shorten the checkpoint interval, raise the sink's parallelism, or limit the rate of the source.";
    UNSETTLED_OBLIGATIONS = "unsettled-obligations", User, Never, "The configuration cannot settle the transactions of earlier runs.";
    PIPELINE_MOVED = "pipeline-moved", User, Never, "The pipeline has moved to a Flink cluster.";
    MOVE_NOT_POSSIBLE = "move-not-possible", User, Never, "The state of the ledger or the cluster does not allow the move.";
    LEASE_HELD = "lease-held", User, Never, "Another host holds the ledger's lease.";
    PREPARED_WRONG = "prepared-wrong", Plugin, Never, "A prepared transaction does not match the records that Weir sent.";
    DECISION_TOO_LARGE = "decision-too-large", User, Never, "A decision would list too many splits or slices.";
    CONFIG_EXPIRY_BUDGET = "config-expiry-budget", User, Never, "A target expires prepared transactions too soon for this pipeline.";
    STATE_GONE = "state-gone", User, Never, "A file with a window's state is missing or damaged.",
        "Restore the file, correct `state`, or run `weir copy-state`. To give up the open windows instead, set `state.abandon` as the message shows.";
    STATE_TOO_LARGE = "state-too-large", User, Never, "A pipeline's open windows need more memory than it allows.",
        "Raise `state.memory`. Or run `weir close PIPELINE`, and then use shorter windows or fewer keys.";
    STATE_FOLDER = "state-folder", User, Later, "Weir cannot read or write the folder or bucket of a window's state.",
        "Check the folder's permissions and free space, or the bucket and its credentials. Weir retries.";
    WINDOW_CHANGED = "window-changed", User, Never, "A window was added, changed or removed before the earlier work was finished.",
        "Put the earlier steps back. Run `weir close PIPELINE`, or `weir run` if there was no window. Then make the change.";
    SPOOL_FOLDER = "spool-folder", User, Later, "Weir cannot read or write the spool folder of a deferred sink.",
        "Check the folder's permissions and free space. Weir retries. If one spool stays unreadable, delete it, and Weir reads its records from the source again.";
    PART_REFUSED = "part-refused", User, Never, "The target of a deferred sink refuses a part.",
        "Make the target take the part, or give the sink `set_aside` with room for another file. Weir retries. If the part is too large, lower the sink's limit, run `weir resolve --as lost`, and restart the host.";
    INTERNAL = "internal", Host, Never, "The host had an internal error.";
}
