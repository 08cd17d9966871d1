package weir.flink.rules;

import java.io.IOException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import weir.flink.contract.PluginException;

/** Repeats a commit or an abort while the target is away. Flink's own {@code retryLater} does not pause. */
final class Retry {
    static final long PATIENCE_MS = 5 * 60_000;

    private static final long FIRST_PAUSE_MS = 100;
    private static final long LONGEST_PAUSE_MS = 10_000;
    private static final Logger LOG = LoggerFactory.getLogger(Retry.class);

    interface Call<T> {
        T run() throws IOException;
    }

    private Retry() {}

    /** Throws the last error after five minutes without progress. {@code what} names the call in the log. */
    static <T> T patiently(Clock clock, String what, Call<T> call) throws IOException {
        long deadline = clock.nowMs() + PATIENCE_MS;
        for (long pause = FIRST_PAUSE_MS; ; pause = Math.min(2 * pause, LONGEST_PAUSE_MS)) {
            try {
                return call.run();
            } catch (PluginException e) {
                if (e.followsProgress()) {
                    deadline = clock.nowMs() + PATIENCE_MS;
                    pause = FIRST_PAUSE_MS;
                }
                long left = deadline - clock.nowMs();
                if (left <= 0 || e.isConflict() || e.isBlockedPart() || e.code().equals("handle-format")) {
                    throw e;
                }
                LOG.warn("Cannot {}, and will retry: {}", what, e.getMessage());
                clock.sleep(Math.min(left, Math.max(pause, e.retryAfterMs())));
            }
        }
    }
}
