package weir.flink;

import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import org.apache.flink.api.common.TaskInfo;
import org.apache.flink.api.connector.sink2.Committer;
import org.apache.flink.api.connector.sink2.CommitterInitContext;
import org.apache.flink.api.connector.sink2.InitContext;
import org.apache.flink.api.connector.sink2.Sink;
import org.apache.flink.api.connector.sink2.SinkWriter;
import org.apache.flink.api.connector.sink2.StatefulSinkWriter;
import org.apache.flink.api.connector.sink2.SupportsCommitter;
import org.apache.flink.api.connector.sink2.SupportsWriterState;
import org.apache.flink.api.connector.sink2.WriterInitContext;
import org.apache.flink.configuration.ExternalizedCheckpointRetention;
import org.apache.flink.core.io.SimpleVersionedSerializer;
import org.apache.flink.metrics.MetricGroup;
import org.apache.flink.runtime.execution.SuppressRestartsException;
import org.apache.flink.runtime.util.EnvironmentInformation;
import org.apache.flink.streaming.api.connector.sink2.SupportsPreWriteTopology;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.util.function.SupplierWithException;
import weir.flink.contract.PluginException;
import weir.flink.contract.WeirException;
import weir.flink.rules.Attempt;
import weir.flink.rules.Checkpoints;
import weir.flink.rules.Clock;
import weir.flink.rules.Committable;
import weir.flink.rules.Ids;
import weir.flink.rules.Writer;
import weir.flink.worker.Traffic;
import weir.flink.worker.Worker;

/**
 * Runs a Weir sink in a Flink job, exactly once. Each writer and each committer starts a {@code weir worker} process.
 *
 * <pre>{@code
 * orders.sinkTo(WeirSink.<String>builder()
 *         .name("orders").plugin("file").format("json")
 *         .option("config.directory", "/out").option("config.prefix", "orders")
 *         .option("grant.folders./out", "/mnt/shared/out")
 *         .serializer(RecordSerializer.of(new SimpleStringSchema()))
 *         .build()).uid("orders");
 * }</pre>
 */
// Flink 1.20 also declares `createWriter(Sink.InitContext)`. With that method, Flink 2 could not serialize this class.
public final class WeirSink<T>
        implements Sink<T>,
                SupportsWriterState<T, String>,
                SupportsCommitter<Committable>,
                SupportsPreWriteTopology<T> {
    private static final long serialVersionUID = 1;

    private final Options options;
    private final RecordSerializer<T> serializer;
    private final Clock clock;
    private final boolean hasNeighbours;
    /** This field and the next three are set when Flink builds the graph. */
    private Checkpoints checkpoints;

    private boolean retainsCheckpoints;
    private boolean retainsAfterCancel;
    /** Tells two submissions apart, which can have the same job id under high availability. */
    private String submission;

    WeirSink(Options options, RecordSerializer<T> serializer, Clock clock, boolean hasNeighbours) {
        this.hasNeighbours = hasNeighbours;
        this.options = options;
        this.serializer = serializer;
        this.clock = clock;
    }

    public static <T> WeirSinkBuilder<T> builder() {
        return new WeirSinkBuilder<>();
    }

    /** Adds no operator. This is the only call in which a sink sees the job's settings. */
    @Override
    public DataStream<T> addPreWriteTopology(DataStream<T> input) {
        try {
            Modes.checkVersion(EnvironmentInformation.getVersion());
            checkpoints = Modes.check(input.getExecutionEnvironment(), options.policy);
        } catch (WeirException e) {
            throw new IllegalArgumentException(e.getMessage(), e);
        }
        retainsCheckpoints =
                input.getExecutionEnvironment().getCheckpointConfig().isExternalizedCheckpointsEnabled();
        retainsAfterCancel =
                input.getExecutionEnvironment().getCheckpointConfig().getExternalizedCheckpointRetention()
                        == ExternalizedCheckpointRetention.RETAIN_ON_CANCELLATION;
        submission = Ids.random();
        return input;
    }

    @Override
    public SinkWriter<T> createWriter(WriterInitContext context) throws IOException {
        return restoreWriter(context, List.of());
    }

    @Override
    public StatefulSinkWriter<T, String> restoreWriter(WriterInitContext context, Collection<String> states)
            throws IOException {
        PermanentErrors errors = errors(context, context.metricGroup());
        return start(context, errors, () -> {
            WriterMetrics metrics = new WriterMetrics(context.metricGroup());
            openSerializer(context);
            Worker worker = worker(context, Optional.of(metrics));
            try {
                requireRetentionForSpools(worker);
                // After a rescale, a writer can get several states. They all name one family.
                Optional<String> state = states.stream().findFirst();
                Writer writer = new Writer(
                        options.policy,
                        checkpoints,
                        attempt(context, context.metricGroup()),
                        state,
                        worker,
                        new FlinkStore(),
                        clock);
                metrics.watch(writer);
                return new FlinkWriter<>(serializer, writer, worker, errors);
            } catch (IOException | RuntimeException e) {
                worker.close();
                throw e;
            }
        });
    }

    /** Only the last checkpoint says which spools must be sent, and how far the source has come with them. */
    private void requireRetentionForSpools(Worker worker) throws WeirException {
        boolean isDeferred = worker.profiles().stream().anyMatch(profile -> profile.isDeferred);
        if (isDeferred && !options.policy.atLeastOnce && !retainsAfterCancel) {
            throw new WeirException(
                    "flink-mode",
                    "a deferred sink needs retained checkpoints for exactly-once delivery. Set `execution.checkpointing.externalized-checkpoint-retention: RETAIN_ON_CANCELLATION`");
        }
    }

    private PermanentErrors errors(InitContext context, MetricGroup metrics) {
        boolean hasOtherTasks = hasNeighbours || context.getTaskInfo().getNumberOfParallelSubtasks() > 1;
        boolean mayHaveCommits = context.getRestoredCheckpointId().isPresent();
        return new PermanentErrors(retainsCheckpoints, hasOtherTasks && mayHaveCommits, clock, metrics);
    }

    private void openSerializer(WriterInitContext context) throws IOException {
        try {
            serializer.open(context.asSerializationSchemaInitializationContext());
        } catch (Exception e) {
            throw new IOException("cannot open the sink's serializer", e);
        }
    }

    @Override
    public Committer<Committable> createCommitter(CommitterInitContext context) throws IOException {
        PermanentErrors errors = errors(context, context.metricGroup());
        return start(context, errors, () -> {
            Attempt attempt = attempt(context, context.metricGroup());
            return new FlinkCommitter(
                    options.policy, attempt, worker(context, Optional.empty()), clock, context.metricGroup(), errors);
        });
    }

    /** Ends a new job at once at a mistake that only the operator can fix, because it has no checkpoint to lose. */
    private <R> R start(InitContext context, PermanentErrors errors, SupplierWithException<R, IOException> start)
            throws IOException {
        try {
            Modes.checkVersion(EnvironmentInformation.getVersion());
            if (checkpoints == null) {
                throw new WeirException(
                        "flink-mode",
                        "the sink has not received the job's settings. Pass it directly to `DataStream.sinkTo`, without a wrapper");
            }
            return start.get();
        } catch (WeirException e) {
            boolean isNew = context.getRestoredCheckpointId().isEmpty()
                    && context.getTaskInfo().getAttemptNumber() == 0;
            boolean mayPass = e instanceof PluginException
                    ? ((PluginException) e).mayRetry()
                    : List.of("flink-store", "flink-worker").contains(e.code());
            if (isNew && !mayPass) {
                throw new SuppressRestartsException(e);
            }
            errors.handle(e, true);
            if (hasNeighbours && context.getRestoredCheckpointId().isPresent()) {
                clock.sleep(PermanentErrors.GRACE_MS);
            }
            throw e;
        }
    }

    private Worker worker(InitContext context, Optional<Traffic> traffic) throws IOException {
        TaskInfo task = context.getTaskInfo();
        return options.start(
                task.getIndexOfThisSubtask(), task.getNumberOfParallelSubtasks(), serializer.hasIds(), traffic);
    }

    private Attempt attempt(InitContext context, MetricGroup operator) {
        String jobKey = Ids.jobKey(
                context.getJobInfo().getJobId().toString(),
                operator.getAllVariables().get("<operator_id>"),
                submission);
        return new Attempt(
                context.getTaskInfo().getIndexOfThisSubtask(),
                context.getTaskInfo().getNumberOfParallelSubtasks(),
                context.getRestoredCheckpointId().orElse(0),
                jobKey);
    }

    @Override
    public SimpleVersionedSerializer<String> getWriterStateSerializer() {
        return StateSerializer.WRITER;
    }

    @Override
    public SimpleVersionedSerializer<Committable> getCommittableSerializer() {
        return StateSerializer.COMMITTER;
    }
}
