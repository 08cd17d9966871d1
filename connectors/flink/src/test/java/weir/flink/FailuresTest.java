package weir.flink;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.toList;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static weir.flink.testing.Errors.assertContains;

import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import weir.flink.testing.Cluster;
import weir.flink.testing.DorisTarget;
import weir.flink.testing.FaultyFiles;
import weir.flink.testing.FileTarget;
import weir.flink.testing.Job;
import weir.flink.testing.Metrics;
import weir.flink.testing.OnCluster;
import weir.flink.testing.PostgresTarget;
import weir.flink.testing.Target;
import weir.flink.testing.Wait;
import weir.flink.testing.Workers;

/** Failures within one job, on Flink itself. */
class FailuresTest extends OnCluster {
    @Test
    void leftOversThatHoldUniqueKeysDoNotBlockTheReplay() throws Exception {
        failWithLocks(job(2));
    }

    @Test
    @Tag(SOAK)
    void norDoTheyWithUnalignedCheckpoints() throws Exception {
        failWithLocks(job(2).set("execution.checkpointing.unaligned.enabled", "true"));
    }

    @Test
    @Tag(SOAK)
    void norDoTheyUnderTheAdaptiveScheduler() throws Exception {
        Cluster adaptive = new Cluster(Map.of("jobmanager.scheduler", "adaptive"));
        try {
            failWithLocks(job(2).on(adaptive));
        } finally {
            adaptive.stop();
        }
    }

    private static void failWithLocks(Job job) throws Exception {
        Target target = new PostgresTarget("id bigint PRIMARY KEY");
        job.rebalanced()
                .start(target.sink().clock(new QuickClock()).build())
                .feed(100)
                .checkpoint();
        for (int failure = 0; failure < 3; failure++) {
            // A savepoint succeeds only after the locks of the last round are gone, and Flink does not restart from it.
            job.feed(200).savepoint();
            job.failAfterPrecommit(failure % 2);
        }
        job.finish(300);
        target.assertExactly(300);
    }

    @Test
    @Tag(SOAK)
    void anIdleJobGoesOnThroughRestartsAndOutagesOfDoris() throws Exception {
        DorisTarget doris = new DorisTarget(folder);
        Job job = job(2).restarts(200).start(doris.sink().build());
        job.checkpoint().checkpoint().feed(100).checkpoint();
        job.feed(200);
        doris.post("/restart-be/0", "{}");
        job.checkpoint().feed(300);
        doris.post("/restart-fe", "{}");
        job.checkpoint().feed(400);
        doris.post("/faults", "{\"name\":\"outage\",\"count\":10}");
        job.checkpoint().finish(500);
        assertEquals(0, doris.armedFaults());
        doris.assertExactly(500);
    }

    @Test
    @Tag(SOAK)
    void aHundredFailuresLeaveAFewTransactionsAtATime() throws Exception {
        Target target = new FileTarget(folder);
        Job job = job(1).restarts(200).start(target.sink().build());
        for (int failure = 0; failure < 100; failure++) {
            job.feed(100).failAfterPrecommit(0);
            assertTrue(target.pending().size() <= 2);
        }
        job.finish(200);
        target.assertExactly(200);
    }

    @ParameterizedTest
    @Tag(SOAK)
    @ValueSource(strings = {"create .*\\.done", "delete .*\\.open", "delete .*\\.done"})
    void workersDieWithinACommit(String point) throws Exception {
        Target target = new FileTarget(folder);
        FaultyFiles.before(point, () -> {
            Workers.kill();
            throw new IOException("the TaskManager dies");
        });
        Job job =
                job(2).start(target.sink().option("register", faultyRegister()).build());
        job.feed(100).checkpoint().feed(200).checkpoint().await("the workers are killed", FaultyFiles::haveFired);
        job.finish(300);
        target.assertExactly(300);
    }

    /** The points are the first listing, the note before {@code begin}, and the listing within a barrier. */
    @ParameterizedTest
    @Tag(SOAK)
    @ValueSource(strings = {"start", "begin", "barrier"})
    void aFrozenTaskWakesAfterItsSuccessorHasPrepared(String point) throws Exception {
        Target target = new FileTarget(folder);
        CompletableFuture<Void> thaw = new CompletableFuture<>();
        Runnable arm = () ->
                FaultyFiles.before(point.equals("begin") ? "create .*\\.open" : "list .*/[a-z2-7]{16}", thaw::join);
        Cluster cluster = new Cluster(Map.of());
        try {
            if (!point.equals("barrier")) {
                arm.run();
            }
            WeirSink<Long> sink =
                    target.sink().option("register", faultyRegister()).build();
            Job job = job(1).on(cluster).start(sink).allow(100);
            if (point.equals("barrier")) {
                job.feed(100);
                arm.run();
                job.beginCheckpoint();
            }
            job.await("the task is frozen", FaultyFiles::haveFired);
            CompletableFuture<Void> zombieEnds = cluster.replaceTaskManager();
            job.feed(200).savepoint();
            thaw.complete(null);
            zombieEnds.get();
            job.finish(300);
        } finally {
            thaw.complete(null);
            cluster.stop();
        }
        target.assertExactly(300);
    }

    /** Doris refuses a label that it knows. */
    @Test
    @Tag(SOAK)
    void aNewJobManagerRepeatsNoLabel() throws Exception {
        Target target = new DorisTarget(folder);
        Job job = job(2).start(target.sink().build()).feed(100).checkpoint();
        for (int restart = 0; restart < 2; restart++) {
            job.feed(200).savepoint();
            job.restartJobManager();
        }
        job.finish(300);
        target.assertExactly(300);
    }

    @Test
    @Tag(SOAK)
    void aTransactionThatHasWaitedTooLongForItsCheckpointIsReplayed() throws Exception {
        DorisTarget target = new DorisTarget(folder);
        Job job = job(2).start(target.sink().clock(new QuickClock()).build());
        job.feed(100).savepoint();
        QuickClock.advance(600_000);
        job.checkpoint().await("a brief delay is harmless", () -> target.ids().size() == 100);
        job.feed(200).savepoint();
        QuickClock.advance(DorisTarget.DAY_MS);
        target.letADayPass();
        job.finish(300);
        target.assertExactly(300);
    }

    @Test
    void theTimerRollsWhileTheJobRunsAndAtTheEndOfTheInput() throws Exception {
        Target soon = new FileTarget(folder);
        Job running =
                job(2).start(soon.sink().option("config.roll_interval", "100ms").build());
        running.feed(100)
                .checkpoint()
                .await("the timer has rolled", () -> soon.ids().size() == 100);

        Target late = new FileTarget(folder);
        Job ending =
                job(2).start(late.sink().option("config.roll_interval", "1h").build());
        ending.feed(100).checkpoint().feed(200).beginCheckpoint();
        ending.finish(300);
        late.assertExactly(300);
    }

    @Test
    void eachRejectedRecordIsInOnePlaceAfterAFailure() throws Exception {
        Target target = new PostgresTarget("id bigint CHECK (id % 10 <> 7)");
        Target letters = new FileTarget(folder);
        WeirSinkBuilder<Long> sink = target.sink();
        letters.options().forEach((key, value) -> sink.option("dead-letter." + key, value));
        job(2).start(sink.build())
                .feed(50)
                .checkpoint()
                .feed(100)
                .failAfterPrecommit(1)
                .finish(150);

        assertEquals(LongStream.range(0, 150).filter(id -> id % 10 != 7).boxed().collect(toList()), target.ids());
        List<Long> rejected = letters.records().stream()
                .map(letter -> Long.valueOf(letter.replaceAll(".*id\\\\\":([0-9]+).*", "$1")))
                .sorted()
                .collect(toList());
        assertEquals(LongStream.range(0, 150).filter(id -> id % 10 == 7).boxed().collect(toList()), rejected);
        assertContains(letters.records().get(0), "check constraint");
        assertEquals(List.of(), target.pending());
        assertEquals(List.of(), letters.pending());
    }

    @Test
    void manyBatchesWithGapsInTheirIdsArriveAndAreCounted() throws Exception {
        Target target = new FileTarget(folder);
        String padding = "x".repeat(1_000);
        RecordSerializer<Long> wide =
                (id, record) -> record.value((id + padding).getBytes(UTF_8)).id("numbers", id + id / 700);
        Job job = job(1).start(target.sink().format("lines").serializer(wide).build());
        job.feed(3_000).savepoint();
        job.await("the transaction has an age", () -> Metrics.sum(".weir.oldestOpenAgeMs") > 0);
        job.failAfterPrecommit(0)
                .checkpoint()
                .await("all is committed", () -> target.ids().size() == 3_000);
        assertEquals(3_000, Metrics.sum(".numRecordsSend"));
        assertTrue(Metrics.sum(".numBytesSend") > 3_000L * padding.length());
        assertEquals(1, Metrics.sum(".weir.aborts"));
        target.assertExactly(3_000);
    }

    @Test
    void aJobWithAFrozenWorkerCanBeCancelled() throws Exception {
        Target target = new FileTarget(folder);
        Job job = job(1).start(target.sink().build());
        String savepoint = job.feed(100).savepoint();
        job.feed(200);
        Workers.freeze();
        job.allow(Long.MAX_VALUE).await("the pipe is full", FailuresTest::aWriterWaits);
        job.cancel();
        Wait.until("the frozen workers are gone", () -> Workers.all().isEmpty());
        assertFalse(target.pending().isEmpty());
        job(1).from(savepoint).start(target.sink().build()).finish(300);
        target.assertExactly(300);
    }

    private static boolean aWriterWaits() {
        return Thread.getAllStackTraces().values().stream()
                .flatMap(Arrays::stream)
                .anyMatch(call -> call.getMethodName().equals("awaitOldest"));
    }
}
