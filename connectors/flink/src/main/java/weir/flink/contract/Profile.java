package weir.flink.contract;

import java.util.List;

/** What an opened plugin says about its target. */
public final class Profile {
    /** The lifetime of a target that never drops a prepared transaction. */
    public static final long FOR_EVER = Long.MAX_VALUE;

    public final String target;
    private final List<String> alsoKnownAs;
    /** How long the target keeps a prepared transaction. */
    public final long lifetimeMs;
    /** How long a request can take effect after its call began: {@code limits.call} plus {@code settle-ms}. */
    public final long quietMs;

    public final boolean hasTimer;

    /** Whether the sink sends a transaction's records only in its commit, from a spool. */
    public final boolean isDeferred;

    public Profile(
            String target,
            List<String> alsoKnownAs,
            long lifetimeMs,
            long quietMs,
            boolean hasTimer,
            boolean isDeferred) {
        this.isDeferred = isDeferred;
        this.target = target;
        this.alsoKnownAs = List.copyOf(alsoKnownAs);
        this.lifetimeMs = lifetimeMs;
        this.quietMs = quietMs;
        this.hasTimer = hasTimer;
    }

    /** Whether a transaction that began at the target with this name can be settled here. */
    public boolean isKnownAs(String name) {
        return target.equals(name) || alsoKnownAs.contains(name);
    }
}
