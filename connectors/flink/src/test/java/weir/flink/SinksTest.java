package weir.flink;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Named.named;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import weir.flink.testing.DorisTarget;
import weir.flink.testing.FaultyFiles;
import weir.flink.testing.FileTarget;
import weir.flink.testing.IcebergTarget;
import weir.flink.testing.Job;
import weir.flink.testing.KafkaTarget;
import weir.flink.testing.MysqlTarget;
import weir.flink.testing.OnCluster;
import weir.flink.testing.PostgresTarget;
import weir.flink.testing.S3Target;
import weir.flink.testing.Target;
import weir.flink.testing.ValkeyTarget;
import weir.flink.testing.WebhookTarget;
import weir.flink.testing.Workers;

/** The unchanged sinks against their real targets. A further sink needs a {@link Target}, and a line in {@link #targets}. */
class SinksTest extends OnCluster {
    private static final long RECORDS = 4_000;

    interface NewTarget {
        Target in(Path folder) throws Exception;
    }

    static List<Named<NewTarget>> targets() {
        return List.of(
                named("doris", DorisTarget::new),
                named("file", FileTarget::new),
                named("iceberg", folder -> new IcebergTarget()),
                named("kafka", folder -> new KafkaTarget()),
                named("mysql", folder -> new MysqlTarget("id BIGINT")),
                named("postgres", folder -> new PostgresTarget("id bigint")),
                named("s3", folder -> new S3Target()),
                named("valkey, in C", folder -> new ValkeyTarget("c")));
    }

    @ParameterizedTest
    @MethodSource("targets")
    void aSinkLosesNothingDoublesNothingAndLeavesNothingPrepared(NewTarget newTarget) throws Exception {
        Target target = newTarget.in(folder);
        Job job =
                job(2).start(target.sink().option("register", faultyRegister()).build());
        job.feed(1_000).savepoint();
        assertFalse(target.pending().isEmpty(), "the test can see a prepared transaction");
        assertEquals(List.of(), target.ids());

        job.feed(2_000).failAfterPrecommit(0).checkpoint();
        FaultyFiles.before("create .*l1\\.done", () -> {
            Workers.kill();
            throw new IOException("the TaskManager dies between the commit and its note");
        });
        job.feed(3_000).checkpoint().await("the workers are killed", FaultyFiles::haveFired);
        job.finish(RECORDS);
        target.assertExactly(RECORDS);
    }

    /** At least once, a writer commits at the barrier. So this is also the planted early commit. */
    @Test
    void aCommitBeforeTheCheckpointIsCaughtButLosesNothing() throws Exception {
        Target target = new FileTarget(folder);
        Job job = job(2).start(target.sink().option("delivery", "at-least-once").build());
        job.feed(2_000).failAfterPrecommit(0).finish(RECORDS);
        assertThrows(AssertionError.class, () -> target.assertExactly(RECORDS));
        assertTrue(target.ids().size() > RECORDS);
        assertEquals(RECORDS, target.ids().stream().distinct().count());
        assertEquals(List.of(), target.pending());
    }

    @Test
    void aDeferredSinkLosesNothingAtLeastOnce() throws Exception {
        try (WebhookTarget target = new WebhookTarget()) {
            WeirSink<Long> sink =
                    target.sink().option("delivery", "at-least-once").build();
            job(2).start(sink).feed(2_000).failAfterPrecommit(0).finish(RECORDS);
            assertEquals(RECORDS, target.ids().stream().distinct().count());
        }
    }
}
