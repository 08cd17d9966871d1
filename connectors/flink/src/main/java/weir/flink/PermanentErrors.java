package weir.flink;

import java.io.IOException;
import org.apache.flink.metrics.Gauge;
import org.apache.flink.metrics.MetricGroup;
import org.apache.flink.runtime.execution.SuppressRestartsException;
import weir.flink.contract.WeirException;
import weir.flink.rules.Clock;

/**
 * Handles an error that no restart can fix. Flink's default is to restart for ever, and to show the job as running
 * meanwhile.
 *
 * <p>The job fails only after one restart, in which all tasks repeat the commits of the last checkpoint. Otherwise those
 * transactions could expire before the operator acts. Without retained checkpoints, the job must not fail at all, because
 * Flink would delete that checkpoint.
 */
final class PermanentErrors {
    /** The time that the job's other tasks get to repeat their commits. */
    static final long GRACE_MS = 15_000;

    /** How long a task shows its error in a metric before it restarts. It is twice the usual interval of Prometheus. */
    private static final long SHOWN_MS = 30_000;

    private final boolean retainsCheckpoints;
    private final boolean hasOtherTasks;
    private final Clock clock;
    private final MetricGroup metrics;

    PermanentErrors(boolean retainsCheckpoints, boolean hasOtherTasks, Clock clock, MetricGroup metrics) {
        this.retainsCheckpoints = retainsCheckpoints;
        this.hasOtherTasks = hasOtherTasks;
        this.clock = clock;
        this.metrics = metrics;
    }

    /** Whether the job may fail for good. */
    boolean mayFailJob() {
        return retainsCheckpoints;
    }

    /**
     * Call this before you throw {@code error}. It fails the job if that is safe. {@code isAfterRestore} says whether the
     * error occurred while the task was being restored.
     */
    void handle(WeirException error, boolean isAfterRestore) throws IOException {
        if (!error.isPermanent()) {
            return;
        }
        if (!retainsCheckpoints) {
            metrics.addGroup("weir").addGroup("code", error.code()).gauge("blocked", (Gauge<Integer>) () -> 1);
            clock.sleep(SHOWN_MS);
        } else if (isAfterRestore) {
            if (hasOtherTasks) {
                clock.sleep(GRACE_MS);
            }
            throw new SuppressRestartsException(error);
        }
    }
}
