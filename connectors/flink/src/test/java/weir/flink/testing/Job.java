package weir.flink.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.apache.flink.api.common.JobID;
import org.apache.flink.api.common.JobStatus;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.PipelineOptions;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.runtime.executiongraph.AccessExecutionVertex;
import org.apache.flink.runtime.jobgraph.JobGraph;
import org.apache.flink.runtime.jobgraph.SavepointRestoreSettings;
import org.apache.flink.runtime.jobmaster.JobResult;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.SerializedThrowable;
import weir.flink.WeirSink;

/** A job on a MiniCluster. The test sends its records and triggers its checkpoints. */
public final class Job {
    private final Map<String, String> settings = new HashMap<>();
    private final String feedId = UUID.randomUUID().toString();
    private final Feed feed = new Feed();
    private final String savepoints;
    private Cluster cluster;
    private JobID id = new JobID();
    private SavepointRestoreSettings restore = SavepointRestoreSettings.none();
    private boolean rebalances;
    private CompletableFuture<JobResult> result;

    public Job(Path folder, int lanes) {
        Feed.ALL.put(feedId, feed);
        savepoints = folder.resolve("savepoints").toUri().toString();
        set("parallelism.default", Integer.toString(lanes));
        set("execution.checkpointing.dir", folder.resolve("checkpoints").toUri().toString());
        // The pause keeps Flink from starting the first checkpoint at a random time.
        set("execution.checkpointing.interval", "3 min").set("execution.checkpointing.min-pause", "3 min");
        set("execution.checkpointing.tolerable-failed-checkpoints", "1000");
        restarts(20);
    }

    /** Null removes the setting. */
    public Job set(String key, String value) {
        settings.compute(key, (unused, old) -> value);
        return this;
    }

    /** Flink ends the JVM if a lane restarts while a checkpoint is still beginning. The delay keeps them apart. */
    public Job restarts(int most) {
        return set("restart-strategy.type", "fixed-delay")
                .set("restart-strategy.fixed-delay.delay", "1 s")
                .set("restart-strategy.fixed-delay.attempts", Integer.toString(most));
    }

    public Job on(Cluster cluster) {
        this.cluster = cluster;
        return this;
    }

    public Job withIdOf(Job other) {
        id = other.id;
        return this;
    }

    public Job from(String savepoint) {
        restore = SavepointRestoreSettings.forPath(savepoint, false);
        return this;
    }

    public Job rebalanced() {
        rebalances = true;
        return this;
    }

    public StreamExecutionEnvironment environment() {
        return new StreamExecutionEnvironment(Configuration.fromMap(settings));
    }

    /** The numbers that the test feeds. */
    public DataStream<Long> numbers(StreamExecutionEnvironment graph) {
        DataStream<Long> numbers = graph.fromSource(
                        new Numbers(feedId), WatermarkStrategy.noWatermarks(), "numbers", Types.LONG)
                .uid("numbers");
        return (rebalances ? numbers.rebalance() : numbers)
                .map(new Trap(feedId))
                .uid("trap");
    }

    /** Sends the numbers to the sink, once for each uid. */
    public Job start(WeirSink<Long> sink, String... furtherUids) throws Exception {
        StreamExecutionEnvironment graph = environment();
        DataStream<Long> numbers = numbers(graph);
        numbers.sinkTo(sink).uid("sink");
        for (String uid : furtherUids) {
            numbers.sinkTo(sink).uid(uid);
        }
        return start(graph);
    }

    public Job start(StreamExecutionEnvironment environment) throws Exception {
        JobGraph graph = environment.getStreamGraph().getJobGraph();
        graph.setJobID(id);
        // Flink's client would add these.
        for (String jar :
                environment.getConfiguration().getOptional(PipelineOptions.JARS).orElse(List.of())) {
            graph.addJar(new org.apache.flink.core.fs.Path(jar));
        }
        graph.setSavepointRestoreSettings(restore);
        cluster = cluster == null ? Cluster.shared() : cluster;
        cluster.flink.submitJob(graph).get();
        result = cluster.flink.requestJobResult(id);
        return this;
    }

    /** Lets the source emit the numbers below the limit, and does not wait. */
    public Job allow(long limit) {
        feed.limit = limit;
        return this;
    }

    public Job feed(long limit) throws Exception {
        allow(limit).await("the source has read", feed::isRead);
        return this;
    }

    /** Repeats until a checkpoint with all fed records has completed. Its commits may still be running. */
    public Job checkpoint() throws Exception {
        await("a checkpoint completes", () -> feed.isRead() && tryCheckpoint());
        return this;
    }

    /** Triggers a checkpoint, and does not wait for it. */
    public void beginCheckpoint() {
        CompletableFuture<String> unused = cluster.flink.triggerCheckpoint(id);
    }

    private boolean tryCheckpoint() throws Exception {
        CompletableFuture<Boolean> completes =
                cluster.flink.triggerCheckpoint(id).handle((path, error) -> error == null);
        // A job that ends meanwhile never answers.
        CompletableFuture.anyOf(completes, result).get();
        return completes.getNow(false);
    }

    /** Fails the lane in a checkpoint, after its {@code precommit}. */
    public Job failAfterPrecommit(int lane) throws Exception {
        feed.failing.add(lane);
        await("the lane has failed", () -> feed.isRead() && !tryCheckpoint() && feed.failing.isEmpty());
        return this;
    }

    /** Takes a savepoint. The lanes prepare, but Flink commits nothing for it. */
    public String savepoint() throws Exception {
        return save(() -> cluster.flink
                .triggerSavepoint(id, savepoints, false, SavepointFormatType.CANONICAL)
                .get());
    }

    public String stop() throws Exception {
        String path = save(() -> cluster.flink
                .stopWithSavepoint(id, savepoints, false, SavepointFormatType.CANONICAL)
                .get());
        result.get();
        return path;
    }

    private String save(Callable<String> trigger) throws Exception {
        CompletableFuture<String> path = new CompletableFuture<>();
        await("a savepoint completes", () -> {
            try {
                return feed.isRead() && path.complete(trigger.call());
            } catch (ExecutionException notAllTasksRun) {
                return false;
            }
        });
        return path.get();
    }

    public boolean hasEnded() {
        return result.isDone();
    }

    public long runningTasks() throws Exception {
        long count = 0;
        for (AccessExecutionVertex task :
                cluster.flink.getExecutionGraph(id).get().getAllExecutionVertices()) {
            count += task.getExecutionState().isTerminal() ? 0 : 1;
        }
        return count;
    }

    public void restartJobManager() throws Exception {
        cluster.restartJobManager(id);
    }

    public void cancel() throws Exception {
        cluster.flink.cancelJob(id).get();
        result.get();
    }

    /** Ends the input of the first lanes. */
    public Job endLanes(int count) {
        feed.ending = count;
        return this;
    }

    /** Ends the input at the limit, and waits for the job's success. */
    public void finish(long limit) throws Exception {
        allow(limit).endLanes(Integer.MAX_VALUE).finish();
    }

    /** Waits for the success of a job with a bounded source. */
    public void finish() throws Exception {
        JobResult end = end();
        assertTrue(end.isSuccess(), () -> trace(end));
        // A job that a stopping cluster has suspended also counts as a success.
        assertEquals(JobStatus.FINISHED, cluster.flink.getJobStatus(id).get());
    }

    /** Waits for the job's failure, and throws Flink's exception. */
    public void awaitFailure() throws Exception {
        throw new ExecutionException(trace(end()), null);
    }

    private JobResult end() throws Exception {
        Wait.until("the job has ended", () -> result.isDone() || (tryCheckpoint() && result.isDone()));
        return result.get();
    }

    public void await(String what, Callable<Boolean> condition) throws Exception {
        Wait.until(what, () -> {
            boolean hadEnded = result.isDone();
            boolean isTrue = condition.call();
            assertFalse(hadEnded && !isTrue, () -> "the job ended before " + what + ": " + trace(result.join()));
            return isTrue;
        });
    }

    private static String trace(JobResult end) {
        return end.getSerializedThrowable()
                .map(SerializedThrowable::getFullStringifiedStackTrace)
                .orElse("no failure");
    }
}
