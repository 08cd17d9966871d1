//! The error codes of the ledger and its lease.

weir_protocol::codes! {
    FENCED = "fenced", User, Never, "Another host has taken over this pipeline.";
    LEASE_LOST = "lease-lost", User, Never, "Another host has taken over the ledger's lease.";
    PAUSE_CHANGED = "pause-changed", User, Later, "Another command has just paused or resumed the pipeline.",
        "Run `weir status` to see whether the pipeline is paused, and repeat your command.";
    LEDGER_UNAVAILABLE = "ledger-unavailable", Host, Later, "Weir cannot reach the ledger.";
    LEDGER_CORRUPT = "ledger-corrupt", Host, Never, "The ledger is damaged, or belongs to another version of Weir.";
    LEDGER_IS_OLDER = "ledger-is-older", User, Never, "The ledger is an older copy that lacks completed checkpoints.";
    LEDGER_CANNOT_OPEN = "ledger-cannot-open", User, Never, "Weir cannot open the ledger.";
    LEDGER_MUST_RESTART = "ledger-must-restart", Host, Never, "A write to the ledger failed.";
    INVARIANT_VIOLATED = "invariant-violated", Host, Never, "Weir stopped because its next action would have violated exactly-once delivery.";
}
