package weir.flink;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static weir.flink.testing.Errors.assertError;

import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import weir.flink.testing.Job;
import weir.flink.testing.OnCluster;
import weir.flink.testing.WebhookTarget;

/** A deferred sink in the situations in which other Flink connectors have lost or duplicated records. */
class DeferredSinksTest extends OnCluster {
    private WebhookTarget target;

    @BeforeEach
    void startTarget() throws IOException {
        target = new WebhookTarget();
    }

    @AfterEach
    void stopTarget() {
        target.close();
    }

    @Override
    protected Job job(int lanes) {
        return super.job(lanes)
                .set("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
    }

    private WeirSink<Long> sink() {
        return target.sink().build();
    }

    /** As in apache/paimon#3345 and apache/hudi#10166. */
    @Test
    void boundedInputThatEndsBeforeTheFirstCheckpointArrives() throws Exception {
        job(2).start(sink()).finish(10);
        target.assertExactly(10);
    }

    /** As in FLINK-29627, apache/beam#25975 and StarRocks/starrocks-connector-for-apache-flink#105. */
    @Test
    void fewerSubtasksSendAllSpoolsOfASavepointAndNoLaterOnes() throws Exception {
        Job three = job(3).start(sink());
        three.feed(100).savepoint();
        String savepoint = three.feed(200).savepoint();
        three.feed(300).savepoint();
        three.feed(350).cancel();
        assertEquals(List.of(), target.ids());

        job(1).from(savepoint).start(sink()).finish(400);
        target.assertExactly(400);
    }

    /** As in apache/iceberg#10892. */
    @Test
    void anOlderSavepointIsRefused() throws Exception {
        Job job = job(2).start(sink());
        String older = job.feed(100).savepoint();
        job.feed(200).stop();
        assertError("flink-older-state", job(2).restarts(0).from(older).start(sink())::awaitFailure);
        target.assertExactly(200);
    }

    /** As in apache/doris-flink-connector#536 and #611, and apache/doris#8079. */
    @Test
    void theJobContinuesAfterAnOutageOfTheTarget() throws Exception {
        target.failNextRequests(6);
        job(2).start(sink()).feed(100).checkpoint().finish(200);
        target.assertExactly(200);
    }
}
