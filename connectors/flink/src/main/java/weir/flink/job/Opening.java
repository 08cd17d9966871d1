package weir.flink.job;

import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.apache.flink.api.common.JobID;
import org.apache.flink.api.common.JobStatus;
import org.apache.flink.client.deployment.ClusterClientFactory;
import org.apache.flink.client.deployment.ClusterDescriptor;
import org.apache.flink.client.deployment.DefaultClusterClientServiceLoader;
import org.apache.flink.client.program.ClusterClient;
import org.apache.flink.client.program.rest.RestClusterClient;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.ReadableConfig;
import org.apache.flink.runtime.execution.ExecutionState;
import org.apache.flink.runtime.rest.messages.EmptyRequestBody;
import org.apache.flink.runtime.rest.messages.JobExceptionsHeaders;
import org.apache.flink.runtime.rest.messages.JobExceptionsInfoWithHistory;
import org.apache.flink.runtime.rest.messages.job.JobDetailsInfo;
import org.apache.flink.runtime.rest.messages.job.JobExceptionsMessageParameters;
import weir.flink.contract.WeirException;
import weir.flink.rules.Clock;

/** Waits until all tasks of a submitted job run. A task does so only when its workers have opened. */
final class Opening {
    /** Flink itself waits five minutes for slots. */
    private static final long PATIENCE_MS = 6 * 60_000;

    private static final long POLL_MS = 250;
    private static final int MOST_FAILURES = 10;
    /** Tells a failed start from a later failure, which a restart may mend. */
    private static final Pattern AT_START =
            Pattern.compile("StreamTask\\.restore|OperatorCoordinator|NoResourceAvailable");

    private Opening() {}

    static void await(ReadableConfig settings, JobID job) throws Exception {
        Configuration all = Configuration.fromMap(settings.toMap());
        ClusterClientFactory<Object> clusters = new DefaultClusterClientServiceLoader().getClusterClientFactory(all);
        Object id = clusters.getClusterId(all);
        // A cluster that Flink starts for this job alone has no id yet.
        if (id != null) {
            try (ClusterDescriptor<Object> cluster = clusters.createClusterDescriptor(all);
                    ClusterClient<Object> client = cluster.retrieve(id).getClusterClient()) {
                await((RestClusterClient<?>) client, job);
            }
        }
    }

    private static void await(RestClusterClient<?> cluster, JobID job) throws Exception {
        JobExceptionsMessageParameters ofJob = new JobExceptionsMessageParameters();
        ofJob.jobPathParameter.resolve(job);
        Clock clock = new Clock();
        String last = "look at Flink's web page";
        for (long deadline = clock.nowMs() + PATIENCE_MS; clock.nowMs() < deadline; clock.sleep(POLL_MS)) {
            JobDetailsInfo details = cluster.getJobDetails(job).get();
            boolean hasFailed = List.of(JobStatus.FAILED, JobStatus.CANCELED).contains(details.getJobStatus());
            List<JobExceptionsInfoWithHistory.RootExceptionInfo> failures = cluster.sendRequest(
                            JobExceptionsHeaders.getInstance(), ofJob, EmptyRequestBody.getInstance())
                    .get()
                    .getExceptionHistory()
                    .getEntries();
            last = failures.isEmpty() ? last : failures.get(0).getStacktrace();
            // A lane that fails at its first record may never be seen running.
            if (AT_START.matcher(last).find()
                    || failures.size() >= MOST_FAILURES
                    || (hasFailed && (!failures.isEmpty() || details.getJobStatus() == JobStatus.CANCELED))) {
                break;
            }
            if (!details.getJobVertexInfos().isEmpty()
                    && details.getJobVertexInfos().stream().allMatch(Opening::hasOpened)) {
                return;
            }
        }
        throw new WeirException("flink-start", "job " + job + " does not run: " + last);
    }

    private static boolean hasOpened(JobDetailsInfo.JobVertexDetailsInfo tasks) {
        Map<ExecutionState, Integer> counts = tasks.getTasksPerState();
        return tasks.getParallelism() > 0
                && counts.getOrDefault(ExecutionState.RUNNING, 0) + counts.getOrDefault(ExecutionState.FINISHED, 0)
                        == tasks.getParallelism();
    }
}
