package weir;

import java.io.IOException;
import java.util.List;

/**
 * A sink with a two-phase commit. Weir calls one method at a time. A label is the name of one transaction.
 *
 * <p>After an {@link IOException}, Weir retries. Throw a {@link SinkException} for other kinds of failure.
 */
public interface Sink {
    /** Describes the plugin. Weir calls this without a config and without grants. */
    Description describe();

    /** Takes the sink's config as JSON, and the format of the records. It must not change the target. */
    Profile open(String config, Format format) throws IOException;

    /** Starts a transaction. */
    void begin(String label) throws IOException;

    /** Writes a batch into the transaction. A value can be null. Returns the records that the target can never take. */
    List<Rejection> invoke(String label, List<byte[]> values) throws IOException;

    /** Makes the transaction durable, but not visible. Returns a handle, which Weir stores in its checkpoint. */
    byte[] precommit(String label) throws IOException;

    /** Makes the transaction visible. Weir may call this several times, and in another process. */
    Verdict commit(String label, byte[] handle) throws IOException;

    /** Discards the transaction. Weir may call this several times, and for a transaction that never began. */
    void abort(String label) throws IOException;

    /** The facts about a plugin. {@code configSchema} is a JSON Schema, and {@code handleFormat} is any name. */
    record Description(
            String name,
            String version,
            String summary,
            String configSchema,
            Guarantee guarantee,
            String handleFormat,
            List<Need> needs) {}

    /** A WASI interface that needs a grant, and the reason that Weir shows to the operator. */
    record Need(String wasiInterface, String reason) {}

    /** A record for the dead letter queue, by its index in the batch. */
    record Rejection(int index, String reason) {}

    /** The format of the records. The constants are in the order of the contract. */
    enum Format {
        OPAQUE,
        LINES,
        JSON,
        CSV
    }

    /** The delivery guarantee. The constants are in the order of the contract. */
    enum Guarantee {
        EXACTLY_ONCE,
        IDEMPOTENT,
        AT_LEAST_ONCE
    }

    /** The outcome of a commit. The constants are in the order of the contract. */
    enum Verdict {
        COMMITTED,
        ALREADY_COMMITTED,
        LOST,
        UNKNOWN
    }
}
