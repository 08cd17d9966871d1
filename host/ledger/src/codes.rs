//! The error codes of the ledger and its lease.

weir_protocol::codes! {
    /// Another host has taken over this pipeline, because this host appeared to be dead. This host
    /// exits. No record is lost or duplicated.
    ///
    /// **What to do:** If you intended the failover, no action is needed. If two hosts use the same
    /// ledger by mistake, stop one of them.
    FENCED = "fenced", User, Never, "Another host has taken over this pipeline.";

    /// Another host has taken over, because this host did not renew the lease in time. Its process
    /// was frozen, its machine was suspended or its disk was stalled. No record is lost or
    /// duplicated.
    ///
    /// **What to do:** If you did not intend the failover, find out what delayed the process, or
    /// raise `lease.period`.
    LEASE_LOST = "lease-lost", User, Never, "Another host has taken over the ledger's lease.";

    /// Another command has paused or resumed the pipeline while this process was working on it. The
    /// ledger has refused the write, so nothing was changed. A host follows the new state by
    /// itself.
    PAUSE_CHANGED = "pause-changed", User, Later, "Another command has just paused or resumed the pipeline.",
        "Run `weir status` to see whether the pipeline is paused, and repeat your command.";

    /// Weir cannot reach the ledger at the moment. With SQLite, another program or a frozen host
    /// holds a lock on the file, or the disk is stalled. With PostgreSQL, the server is down,
    /// unreachable, slow or a standby, or another session holds a lock in the ledger's schema.
    ///
    /// **What to do:** Weir retries, and loses no records. If the error persists, stop the process
    /// that holds the lock, or make the PostgreSQL server available again.
    LEDGER_UNAVAILABLE = "ledger-unavailable", Host, Later, "Weir cannot reach the ledger.";

    /// The ledger is damaged, or belongs to another version of Weir. The file or schema is not a
    /// ledger, a newer Weir wrote it, someone edited it, or the hashes that link its checkpoints do
    /// not match.
    ///
    /// **What to do:** Use the version of Weir that wrote the ledger. If the ledger is damaged,
    /// restore the newest intact backup. Read `weir explain ledger-is-older` first, because an
    /// older backup can cause duplicate records.
    LEDGER_CORRUPT = "ledger-corrupt", Host, Never, "The ledger is damaged, or belongs to another version of Weir.";

    /// The ledger lacks checkpoints that have already completed, so Weir would write records twice.
    /// It was restored from a backup, it lost its last writes, or its PostgreSQL server failed over
    /// to a standby that lagged.
    ///
    /// **What to do:** Find the newest ledger and put it back, together with its write-ahead log
    /// `weir.db-wal` if it has one. If the newest ledger is permanently lost, follow the steps in
    /// `weir explain ledger-is-older`.
    LEDGER_IS_OLDER = "ledger-is-older", User, Never, "The ledger is an older copy that lacks completed checkpoints.";

    /// Weir cannot open the ledger. Usually the path, the credentials or a permission is wrong.
    ///
    /// **What to do:** Fix the problem that the message describes. Keep a SQLite ledger in a
    /// writable folder on a local disk. Connect to a PostgreSQL ledger directly, without a
    /// connection pooler.
    LEDGER_CANNOT_OPEN = "ledger-cannot-open", User, Never, "Weir cannot open the ledger.";

    /// A write to the ledger failed, and the host cannot know whether it has reached the disk. The
    /// host exits, and the next start reads the outcome from the ledger.
    ///
    /// **What to do:** Check whether the disk is full or failing, and then restart Weir.
    LEDGER_MUST_RESTART = "ledger-must-restart", Host, Never, "A write to the ledger failed.";

    /// Weir stopped because its next action would have violated exactly-once delivery. The cause is
    /// a bug in Weir, or another program has changed the ledger.
    ///
    /// **What to do:** Keep the ledger and the log unchanged, and send both to Weir's maintainers.
    INVARIANT_VIOLATED = "invariant-violated", Host, Never, "Weir stopped because its next action would have violated exactly-once delivery.";
}
