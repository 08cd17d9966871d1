//! The error codes of the admin server and the Flink worker. `weir explain CODE` prints the page of
//! each code.

weir_protocol::codes! {
    /// The configuration or the ledger has no pipeline with this name. A pipeline appears in the
    /// ledger only after its first run.
    ///
    /// **What to do:** Correct the name.
    USAGE_UNKNOWN_PIPELINE = "usage-unknown-pipeline", User, Never, "The configuration or the ledger has no such pipeline.";

    /// Another process uses the admin server's port, or the address belongs to another machine.
    ///
    /// **What to do:** Choose a free port in `admin`, or remove that option. A standby host on the
    /// same machine needs its own address.
    ADMIN_CANNOT_LISTEN = "admin-cannot-listen", User, Never, "The admin server cannot listen on its address.";

    /// The admin server refused a request. A parameter is unknown, the timeout is invalid or longer
    /// than an hour, or the request for a checkpoint came from a web page.
    ///
    /// **What to do:** Correct the request as the message says, or use `weir checkpoint`.
    ADMIN_BAD_REQUEST = "admin-bad-request", User, Never, "The admin server rejected an invalid request.";

    /// You requested a checkpoint, but the pipeline failed or ended before the checkpoint
    /// completed. A standby host also responds with this error. No record is lost or duplicated.
    ///
    /// **What to do:** Look for the cause in the message and in the log. Try again when the
    /// pipeline is running.
    CHECKPOINT_NOT_MADE = "checkpoint-not-made", User, Later, "A pipeline failed or ended before the requested checkpoint completed.";

    /// You requested a checkpoint, but its records did not become visible at every target before
    /// the timeout. A target is slow or down. The checkpoint continues in the background.
    ///
    /// **What to do:** Wait, or try again with a longer `--timeout`. `weir transactions PIPELINE`
    /// lists the commits that are still pending.
    CHECKPOINT_TIMEOUT = "checkpoint-timeout", Target, Later, "Some targets did not commit a checkpoint in time.";

    /// `weir worker`, which runs a sink for the Flink connector, received a request that is
    /// malformed, is out of order, or uses another protocol version.
    WORKER_PROTOCOL = "worker-protocol", Host, Never, "A Flink worker process received a message that its protocol does not allow.",
        "Use the same version of the Flink connector and the `weir` binary.";
}
