package weir.flink.rules;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static weir.flink.rules.FakeJob.End.CLOSES;
import static weir.flink.rules.FakeJob.End.DIES;
import static weir.flink.testing.Errors.assertError;

import java.io.IOException;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import weir.flink.contract.Label;
import weir.flink.contract.Prepared;

/** New jobs from the state of earlier ones, and what the operator can do wrong there. */
class RestoreTest {
    private final World world = new World();
    private final FakeTarget target = world.target;
    private final FakeJob job = new FakeJob(world, 2);

    @Test
    void aSavepointStartsWithAnotherCheckpointFolderAfterTheTargetHasForgotten() throws IOException {
        job.start().feed(20).barrier();
        FakeJob next = new FakeJob(world, 3, job.feed(40).checkpoint());
        job.end(CLOSES);
        target.forgetFinished();
        next.checkpoints = new Checkpoints(10_000, FakeJob.TIMEOUT_MS, "/elsewhere");
        next.start().finishExactly(60);
        assertTrue(next.latest.writers.stream().allMatch(job.latest.writers.get(0)::equals));
    }

    @Test
    void theOptionRegisterReplacesTheStoredRoot() throws IOException {
        FakeJob.State savepoint = job.start().feed(20).checkpoint();
        job.feed(40).barrier();
        Map<String, String> moved = Map.copyOf(world.files);
        world.files.clear();
        moved.forEach((path, text) -> world.files.put(path.replace("/checkpoints/weir/", "s3://bucket/moved/"), text));
        new FakeJob(world, 3, savepoint)
                .with("register", "s3://bucket/moved/")
                .start()
                .finishExactly(40);
        assertTrue(world.files.keySet().stream().allMatch(path -> path.startsWith("s3://bucket/moved/orders.fake/")));
    }

    @Test
    void anOlderSavepointIsRefusedBesideTheRunningJobUntilItForks() throws IOException {
        FakeJob.State older = job.start().feed(20).checkpoint();
        job.feed(40).checkpoint();
        job.feed(60).barrier();
        assertError(
                "flink-older-state", () -> new FakeJob(world, 2, older).start(), "`fork` to `" + job.family() + "`");
        assertEquals(0, target.aborts);
        job.finishExactly(60);

        FakeJob fork = new FakeJob(world, 3, older).with("fork", job.family());
        fork.start().feed(40).checkpoint();
        fork.restart(DIES);
        fork.finish(60);
        assertNotEquals(job.family(), fork.family());
        assertEquals(60 + 40, target.visible.get(0).size());
    }

    @Test
    void theFirstBarrierRepeatsTheGuard() throws IOException {
        FakeJob.State older = job.start().feed(20).checkpoint();
        job.feed(40).barrier();
        FakeJob second = new FakeJob(world, 2, older).start();
        job.checkpoint();
        assertError("flink-older-state", second::barrier);
        assertEquals(0, target.aborts);
    }

    @Test
    void anAbortThatFindsACommitRevealsAnOlderState() throws IOException {
        FakeJob.State older = job.start().feed(20).checkpoint();
        world.at("after commit .*", World::crash);
        assertThrows(IOException.class, () -> job.feed(40).checkpoint());
        assertError(
                "flink-older-state", () -> new FakeJob(world, 2, older).start().barrier());
    }

    @Test
    void twoJobsWithOneNameLeaveEachOtherAlone() throws IOException {
        job.start().feed(20).barrier();
        FakeJob other = new FakeJob(world, 2).start();
        other.finish(20);
        job.finish(20);
        assertEquals(0, target.aborts);
        assertEquals(2 * 20, target.visible.get(0).size());
        assertNotEquals(Ids.jobKey("job", "first operator", "a"), Ids.jobKey("job", "second operator", "a"));
    }

    @Test
    void aStartWithoutStateSweepsAnEarlierFamilyOnlyOnRequest() throws IOException {
        assertNotEquals(Ids.jobKey("job", "operator", Ids.random()), Ids.jobKey("job", "operator", Ids.random()));
        job.start().checkpoint();
        job.feed(20).barrier();
        FakeJob fresh = new FakeJob(world, 3).start();
        fresh.checkpoint();
        assertEquals(2, target.pending().size());
        assertError("flink-option", () -> fresh.with("sweep", fresh.family()).restart(CLOSES), "own family");
        fresh.with("sweep", job.family()).restart(CLOSES);
        fresh.finishExactly(20);
        assertError("flink-option", () -> fresh.with("fork", job.family()).start(), "the same family");
    }

    @ParameterizedTest
    @ValueSource(strings = {"-l0", "-l0-d"})
    void aLostTransactionStopsEachRestartUntilItIsSkipped(String ending) throws IOException {
        target.rejects = record -> record % 4 == 0;
        job.start().feed(20).decide();
        String label = target.pending().stream()
                .filter(pending -> pending.endsWith(ending))
                .findAny()
                .orElseThrow();
        target.states.put(label, FakeTarget.State.ABORTED);
        String skip = job.family() + ":1";
        assertError(
                "flink-transaction-lost",
                () -> job.restart(CLOSES),
                label + " with 5 records",
                "`skip` to `" + skip + "`");
        target.forgetFinished();
        // No `.done` vouches for the part that was committed, or for the one that was not.
        assertError("flink-transaction-unknown", () -> job.restart(CLOSES));
        assertError(
                "flink-transaction-unknown",
                () -> job.with("skip", job.family() + ":0").restart(CLOSES));
        assertError(
                "flink-transaction-unknown",
                () -> job.with("skip", Ids.random() + ":1").restart(CLOSES));
        job.with("skip", skip).restart(CLOSES);
        job.finish(40);
        assertEquals(
                40 - 5, target.visible.stream().flatMap(List::stream).distinct().count());
        assertEquals(List.of(), target.pending());
    }

    @Test
    void aTransactionIsSettledOnlyAtItsOwnTarget() throws IOException {
        job.start().feed(20).decide();
        target.name = "another table";
        assertError("flink-other-target", () -> job.restart(DIES));
        target.name = "table";
        job.restart(DIES);
        job.feed(40).barrier();

        target.name = "another table";
        job.restart(DIES);
        job.checkpoint();
        assertEquals(2, target.pending().size());
        target.otherNames = List.of("table");
        job.restart(DIES);
        job.finishExactly(40);
    }

    @Test
    void aWriterThatSeesNoOtherNotesAsksWhetherTheRegisterIsShared() {
        assertError("flink-register", () -> job.task(0).startWriter(), "Do all TaskManagers share");
        assertEquals(FamilyNotes.WAIT_MS, world.clock.nowMs());
    }

    @Test
    void anIntervalBeyondTheTargetsLifetimeIsRefusedAtStart() {
        target.lifetimeMs = 900_000;
        job.checkpoints = new Checkpoints(240_000, FakeJob.TIMEOUT_MS, "/checkpoints");
        assertError("flink-expiry", job::start, "interval is 240 s");
    }

    /** Savepoints hold these bytes. */
    @Test
    void theStateKeepsItsFormat() throws IOException {
        Label label = Label.of("orders_of_the_last_week", "abcdefgh234567ab", 7, 3);
        assertEquals("ordersofthelast-abcdefgh234567ab-e7-l3-d", label.at(1));
        List<Committable> state = List.of(
                new Commit("/f", label, List.of(new Prepared(1, "t", "h/1", new byte[] {9}, 5))),
                new Sweep("/f", 7, List.of("a"), List.of("b"), true));
        List<String> stored = List.of(
                "AAIvZgAAJm9yZGVyc29mdGhlbGFzdC1hYmNkZWZnaDIzNDU2N2FiLWU3LWwzAQEAAXQAA2gvMQAAAAEJAAAAAAAAAAU=",
                "AAIvZgEAAAAAAAAABwAAAAEAAWEAAAABAAFiAQ==");
        for (int i = 0; i < stored.size(); i++) {
            Committable restored = Committables.decode(Base64.getDecoder().decode(stored.get(i)));
            for (Committable work : List.of(state.get(i), restored)) {
                assertEquals(stored.get(i), Base64.getEncoder().encodeToString(Committables.encode(work)));
            }
        }
    }
}
