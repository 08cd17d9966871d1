package weir;

/** A failure whose kind tells Weir how to continue. */
public final class SinkException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    /** The number of the contract's {@code error-kind}. */
    final int kind;

    private SinkException(int kind, String message) {
        super(message);
        this.kind = kind;
    }

    /** The failure is temporary, so Weir retries. */
    public static SinkException unavailable(String message) {
        return new SinkException(0, message);
    }

    /** The config, the credentials or the target's schema are wrong. */
    public static SinkException refused(String message) {
        return new SinkException(1, message);
    }

    /** The target has rejected some records, and does not say which. */
    public static SinkException badData(String message) {
        return new SinkException(2, message);
    }

    /** The label of a new transaction is already in use, or a transaction to abort is committed. */
    public static SinkException conflict(String message) {
        return new SinkException(3, message);
    }

    /** The plugin has a bug. */
    public static SinkException broken(String message) {
        return new SinkException(4, message);
    }
}
