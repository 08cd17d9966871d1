package weir.flink.contract;

import java.util.Set;

/** An error that a worker has answered. The worker still runs, so a commit or an abort can be repeated. */
public final class PluginException extends WeirException {
    private static final long serialVersionUID = 1;
    private static final Set<String> WRITES = Set.of("begin", "invoke", "precommit");
    private static final Set<String> WAITS = Set.of("plugin-unavailable", "plugin-timeout");
    private static final Set<String> STOPS = Set.of("dead-letter-threshold", "change-truncate", "change-incomplete");

    private final String call;
    private final boolean mayRetry;
    private final long retryAfterMs;
    private String awaited = "";
    private boolean followsProgress;

    /** {@code call} is the plugin's function that failed, or empty. */
    public PluginException(String code, String call, boolean mayRetry, long retryAfterMs, String message) {
        super(code, message);
        this.call = call;
        this.mayRetry = mayRetry;
        this.retryAfterMs = retryAfterMs;
    }

    public PluginException awaiting(String schema) {
        awaited = schema;
        return this;
    }

    public PluginException afterProgress(boolean hasProgress) {
        followsProgress = hasProgress;
        return this;
    }

    /** Whether the call finished some of its work before it failed. */
    public boolean followsProgress() {
        return followsProgress;
    }

    /** The schema that the sink must see in its next {@code begin}, or empty. */
    public String awaited() {
        return awaited;
    }

    /** Whether the job must not go on by itself. */
    public boolean stopsJob() {
        return STOPS.contains(code());
    }

    /** A restart adds the awaited columns, and avoids a conflict through a new label. */
    @Override
    public boolean isPermanent() {
        return !mayRetry && awaited.isEmpty() && !isConflict();
    }

    /** Whether a part of a deferred sink cannot be sent until the operator acts. */
    public boolean isBlockedPart() {
        return code().equals("part-refused") || code().equals("part-unknown");
    }

    /** Whether the same request can succeed later without the operator. */
    public boolean mayRetry() {
        return mayRetry;
    }

    /** The pause that the plugin asks for, or 0. */
    public long retryAfterMs() {
        return retryAfterMs;
    }

    /** For an abort, this means that the transaction is committed. */
    public boolean isConflict() {
        return code().equals("plugin-conflict");
    }

    /** Whether a write may have failed at a lock that another transaction holds. */
    public boolean mayBeLock() {
        return WRITES.contains(call) && WAITS.contains(code());
    }
}
