package weir.flink;

import java.io.IOException;
import java.util.Collection;
import org.apache.flink.metrics.Gauge;
import org.apache.flink.metrics.MetricGroup;
import weir.flink.contract.WeirException;
import weir.flink.rules.Attempt;
import weir.flink.rules.Clock;
import weir.flink.rules.Committable;
import weir.flink.rules.Committer;
import weir.flink.rules.Policy;
import weir.flink.worker.Worker;

/**
 * Hands Flink's calls to a {@link Committer}. Every failure is an exception, because Flink's {@code
 * signalFailedWithKnownReason} would drop the records.
 */
final class FlinkCommitter implements org.apache.flink.api.connector.sink2.Committer<Committable> {
    private final Committer committer;
    private final Worker worker;
    private final Clock clock;
    private final PermanentErrors errors;
    private volatile long commitMs;

    FlinkCommitter(
            Policy policy, Attempt attempt, Worker worker, Clock clock, MetricGroup metrics, PermanentErrors errors) {
        this.errors = errors;
        this.worker = worker;
        this.clock = clock;
        committer = new Committer(policy, attempt, worker, new FlinkStore(), clock);
        MetricGroup own = metrics.addGroup("weir");
        own.gauge("aborts", (Gauge<Long>) committer::aborts);
        own.gauge("recordsSetAside", (Gauge<Long>) worker::recordsSetAside);
        own.gauge("commitTimeMs", (Gauge<Long>) () -> commitMs);
    }

    @Override
    public void commit(Collection<CommitRequest<Committable>> requests) throws IOException {
        long began = clock.nowMs();
        for (CommitRequest<Committable> request : requests) {
            if (!settle(request.getCommittable())) {
                request.signalAlreadyCommitted();
            }
        }
        commitMs = clock.nowMs() - began;
    }

    private boolean settle(Committable work) throws IOException {
        try {
            return committer.settle(work);
        } catch (WeirException e) {
            errors.handle(e, committer.isRestored(work));
            throw e;
        }
    }

    @Override
    public void close() {
        committer.close();
        worker.close();
    }
}
