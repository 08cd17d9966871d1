package weir.flink.contract;

import java.io.IOException;
import java.util.Set;

/** An error with a code. The message says what is wrong and what to do, and holds no secret. */
public class WeirException extends IOException {
    private static final long serialVersionUID = 1;

    /** The connector's own errors that each restart would meet again. */
    private static final Set<String> PERMANENT = Set.of(
            "flink-committed",
            "flink-ended",
            "flink-mode",
            "flink-older-state",
            "flink-option",
            "flink-other-target",
            "flink-record",
            "flink-state",
            "flink-stopped",
            "flink-transaction-lost",
            "flink-transaction-unknown",
            "flink-version");

    private final String code;

    public WeirException(String code, String message) {
        this(code, message, null);
    }

    public WeirException(String code, String message, Throwable cause) {
        super("error[" + code + "]: " + message, cause);
        this.code = code;
    }

    /** Whether each restart would meet this error again, until the operator acts. */
    public boolean isPermanent() {
        return PERMANENT.contains(code);
    }

    /** Returns the error code, which {@code weir explain} explains. */
    public String code() {
        return code;
    }
}
