//! The error codes of the Flink connector. The Java code in `connectors/flink` raises them, and
//! they are declared here so that `weir explain` knows them. A golden test compares the two.

weir_protocol::codes! {
    /// An option of Weir's Flink connector is unknown, missing or invalid. A restored job follows
    /// its restart strategy, so look for the error among its exceptions.
    ///
    /// **What to do:** Correct the option as the message says, and submit the job again.
    FLINK_OPTION = "flink-option", User, Never,
        "An option of the Flink connector is unknown, missing or invalid.";

    /// The job's settings would let Flink commit records without a completed checkpoint. Weir's
    /// sinks need the streaming runtime mode, exactly-once checkpoints, and a final checkpoint
    /// after the end of the input. This error also occurs if a Java job wraps the sink in another
    /// sink, because Weir then cannot check these settings. A deferred sink with exactly-once
    /// delivery also needs retained checkpoints.
    ///
    /// **What to do:** Set the Flink option that the message shows. In Java, pass Weir's sink
    /// directly to `DataStream.sinkTo`, without a wrapper.
    FLINK_MODE = "flink-mode", User, Never,
        "The job's settings would let a sink commit without a checkpoint.";

    /// At the end of the input, this version of Flink can commit records that no checkpoint
    /// contains.
    ///
    /// **What to do:** Use Flink 1.20.2 or a later 1.20 release, or Flink 2.0.1 or later.
    FLINK_VERSION = "flink-version", User, Never,
        "This version of Flink can commit a transaction too early.";

    /// `weir flink submit` needs Flink's Kafka connector to read the source, but that connector is
    /// not installed.
    ///
    /// **What to do:** Put the `flink-sql-connector-kafka` jar for your version of Flink into
    /// `lib/`, both on the client and on the cluster.
    FLINK_KAFKA = "flink-kafka", User, Never,
        "Flink's Kafka connector is not installed.";

    /// The Flink connector cannot find a plugin's file, or the file has changed since the job was
    /// submitted.
    ///
    /// **What to do:** Restore the plugin's file, or submit the job again.
    FLINK_PLUGIN = "flink-plugin", User, Never,
        "A plugin's file is missing, or has changed since the job was submitted.";

    /// The Flink connector cannot start the `weir` program, or that program has a different
    /// version.
    ///
    /// **What to do:** Set the connector's option `binary` to the path of a `weir` program that has
    /// the same version as the connector.
    FLINK_BINARY = "flink-binary", User, Never,
        "The connector cannot start `weir`, or `weir` has another version.";

    /// A `weir worker` process, which runs a sink for the Flink connector, has died or has not
    /// responded for a minute.
    ///
    /// **What to do:** Flink restarts the job according to its restart strategy. If the error
    /// repeats, read the TaskManager's log, and check that its machine has enough memory for the
    /// workers.
    FLINK_WORKER = "flink-worker", Host, Later,
        "A `weir worker` process has died or does not respond.";

    /// No folder is configured for the [register](../reference/flink.md#the-register), or the
    /// TaskManagers do not see the same folder. `weir flink revert` also reports this error if it
    /// cannot find the job's register.
    ///
    /// **What to do:** Set the connector's option `register`, or Flink's
    /// `execution.checkpointing.dir`, to a folder that all TaskManagers share. For
    /// `weir flink revert`, pass the same `--checkpoints` or `--option register=FOLDER` that the
    /// job had.
    FLINK_REGISTER = "flink-register", User, Never,
        "The sink has no register folder that all TaskManagers share.";

    /// The Flink connector cannot read or write the [register](../reference/flink.md#the-register).
    ///
    /// **What to do:** Repair the file system that holds this folder. Flink restarts the job
    /// according to its restart strategy.
    FLINK_STORE = "flink-store", Host, Later,
        "The file system of the register folder has failed.";

    /// The Flink job passed a record that the sink cannot accept. The record is larger than 63 MiB,
    /// it has no id although the job's serializer declares that it provides ids, or one of its
    /// headers has no name.
    ///
    /// **What to do:** Correct the job or its serializer, so that it does not produce such records.
    FLINK_RECORD = "flink-record", User, Never,
        "The job passed an invalid or oversized record to the sink.";

    /// The checkpoint or savepoint that you restored belongs to another pipeline, sink or topic, or
    /// a newer version of Weir wrote it. `weir flink revert` also reports this error if the
    /// savepoint lacks the offsets of a partition that a source with `follow: false` has read to
    /// its end.
    ///
    /// **What to do:** Restore the job's own checkpoint or savepoint, with the connector jar that
    /// wrote it. If you have only renamed the sink, set the options `name` and `sink-name` to the
    /// old names. If the savepoint lacks offsets, let the job finish on Flink.
    FLINK_STATE = "flink-state", User, Never,
        "The restored state does not belong to this job, or is from a newer Weir.";

    /// `weir flink submit` has submitted the job, but its tasks did not start running.
    ///
    /// **What to do:** Fix the cause. If `flink list` shows no job, submit again: with the same
    /// `--savepoint` if you used one, and otherwise with `--again`.
    FLINK_START = "flink-start", User, Never,
        "A submitted job has not started running.";

    /// The Flink job stays stopped because of an earlier error that a restart cannot fix, such as a
    /// rejected record, too many dead letters, or a truncate in a CDC stream.
    ///
    /// **What to do:** Fix the earlier error, and then start the job again from its last
    /// checkpoint.
    FLINK_STOPPED = "flink-stopped", User, Never,
        "The job stays stopped after an earlier error that you must fix.";

    /// Another Flink job has already begun to write, or has committed, records from the same Kafka
    /// offsets. This job would write those records a second time.
    ///
    /// **What to do:** Continue from the other job's last savepoint or checkpoint, with
    /// `--savepoint`. If the other job ended without a commit, or if you accept the duplicates, add
    /// the `--option sweep=…` that the message shows.
    FLINK_COMMITTED = "flink-committed", User, Never,
        "Another job has already written records from the same offsets.";

    /// You restored a savepoint or checkpoint of a Flink job that `weir flink revert` or
    /// `weir flink submit --again` has since replaced. Continuing from that state would write
    /// records twice.
    ///
    /// **What to do:** Use the state of the job that came after it. If `weir flink revert` or
    /// `--again` was interrupted, repeat that command. If the pipeline has moved back to
    /// `weir run`, finish `weir flink revert` before you submit the pipeline again.
    FLINK_ENDED = "flink-ended", User, Never,
        "`weir flink revert` or `--again` has made this job's state obsolete.";

    /// On Flink, a prepared transaction could expire at the target before its commit. The
    /// transaction's age, Flink's checkpoint timeout and one more minute must together stay below
    /// the target's transaction timeout. With the defaults of Kafka and Flink, the checkpoint
    /// interval must therefore be shorter than four minutes.
    ///
    /// A running task also fails with this error if failing checkpoints make a transaction too old,
    /// or leave more than eight transactions waiting in one subtask. Flink then restarts the task,
    /// and writes those records again.
    ///
    /// **What to do:** Shorten `execution.checkpointing.interval` or
    /// `execution.checkpointing.timeout`, or raise the target's transaction timeout. If checkpoints
    /// are failing, find out why.
    FLINK_EXPIRY = "flink-expiry", User, Later,
        "A transaction could expire at the target before its commit.";

    /// In a Flink job with at-least-once delivery, the target did not confirm a commit.
    ///
    /// **What to do:** No action is needed. Flink restarts the job and writes the records again,
    /// which may duplicate them.
    FLINK_REPLAY = "flink-replay", Target, Later,
        "The target did not confirm an at-least-once commit.";

    /// You restored an old checkpoint or savepoint, and the Flink job has committed more records
    /// since that state was taken. Continuing from it would write those records twice.
    ///
    /// **What to do:** Restore the newest checkpoint or savepoint. To accept the duplicates
    /// instead, set the connector's option `fork` to the value in the message.
    FLINK_OLDER_STATE = "flink-older-state", User, Never,
        "The restored state is older than a transaction that is already committed.";

    /// The restored state of the Flink job has a pending commit for a target that the sink no
    /// longer uses, because the sink's options have changed.
    ///
    /// **What to do:** Run the job with the sink's earlier options until the transaction is
    /// committed. To give up the transaction instead, set the connector's option `skip` to the
    /// value in the message. Its records may then stay missing.
    FLINK_OTHER_TARGET = "flink-other-target", User, Never,
        "A pending commit belongs to a target that the sink no longer uses.";

    /// The target has dropped a transaction of a completed Flink checkpoint, for example because
    /// the transaction expired during an outage. For a deferred sink, the register has lost the
    /// transaction's spool.
    ///
    /// **What to do:** Restore an earlier savepoint, with the connector's option `fork` set to the
    /// value in the message. That writes the lost records again, but duplicates other records. To
    /// continue without the lost records instead, set the option `skip` to the value in the
    /// message.
    FLINK_TRANSACTION_LOST = "flink-transaction-lost", Target, Never,
        "The target has dropped a transaction of a completed checkpoint.";

    /// The target no longer remembers a transaction of a completed Flink checkpoint, so the
    /// connector cannot tell whether it was committed.
    ///
    /// **What to do:** Look for the transaction's records in the target. If they are there, set the
    /// connector's option `skip` to the value in the message. If they are not, restore an earlier
    /// savepoint with the option `fork` set to the value in the message, which duplicates other
    /// records.
    FLINK_TRANSACTION_UNKNOWN = "flink-transaction-unknown", Target, Never,
        "The target no longer remembers a transaction of a completed checkpoint.";
}
