package weir.flink.rules;

import static java.util.stream.Collectors.toList;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.LongPredicate;
import weir.flink.contract.Label;
import weir.flink.contract.PluginException;
import weir.flink.contract.Plugins;
import weir.flink.contract.Prepared;
import weir.flink.contract.Profile;
import weir.flink.contract.Verdict;
import weir.flink.contract.WeirRecord;

/** A sink's target and that of its dead letters, which keep the contract. A record is its number. */
final class FakeTarget {
    static final long QUIET_MS = 120_000;

    enum State {
        OPEN,
        PREPARED,
        COMMITTED,
        ABORTED
    }

    /** The committed records of each part. */
    final List<List<Long>> visible = List.of(new ArrayList<>(), new ArrayList<>());

    final Map<String, State> states = new LinkedHashMap<>();
    String name = "table";
    List<String> otherNames = List.of();
    /** As with a unique key, a record cannot be in two pending transactions. */
    boolean hasLocks;

    boolean isDown;
    boolean hasTimer;
    long lifetimeMs = Profile.FOR_EVER;
    LongPredicate rejects = record -> false;
    int aborts;
    int lastTicks;

    private final World world;
    private final Map<String, Set<Long>> records = new LinkedHashMap<>();
    private final Map<String, Long> began = new LinkedHashMap<>();

    FakeTarget(World world) {
        this.world = world;
    }

    List<String> pending() {
        return states.keySet().stream()
                .filter(label -> state(label) == State.OPEN || state(label) == State.PREPARED)
                .collect(toList());
    }

    void forgetFinished() {
        states.keySet().retainAll(pending());
    }

    private State state(String label) {
        State state = states.get(label);
        boolean isPending = state == State.OPEN || state == State.PREPARED;
        return isPending && world.clock.nowMs() - began.get(label) > lifetimeMs ? State.ABORTED : state;
    }

    static PluginException error(String kind, String call) {
        return new PluginException("plugin-" + kind, call, kind.equals("unavailable"), 0, "in " + call);
    }

    Plugins worker() {
        return new FakeWorker();
    }

    private final class FakeWorker implements Plugins {
        private final List<Profile> profiles = List.of(
                new Profile(name, otherNames, lifetimeMs, QUIET_MS, hasTimer, false),
                new Profile("dead\nletters", List.of(), Profile.FOR_EVER, 0, false, false));
        private Label open;

        @Override
        public List<Profile> profiles() {
            return profiles;
        }

        @Override
        public void begin(Label label) {
            open = label;
            for (int part = SINK; part <= DEAD_LETTERS; part++) {
                assertNull(records.put(label.at(part), new HashSet<>()), "a label was used twice");
            }
        }

        @Override
        public void write(WeirRecord record) throws IOException {
            String label = open.at(rejects.test(record.number()) ? DEAD_LETTERS : SINK);
            if (!began.containsKey(label)) {
                enter("begin", label);
                began.put(label, world.clock.nowMs());
                states.putIfAbsent(label, State.OPEN);
                world.pass("after begin " + label);
            }
            boolean isLocked = hasLocks
                    && pending().stream().anyMatch(other -> records.get(other).contains(record.number()));
            if (isLocked || state(label) != State.OPEN) {
                throw error("unavailable", "invoke");
            }
            records.get(label).add(record.number());
        }

        @Override
        public List<Prepared> precommit() throws IOException {
            List<Prepared> parts = new ArrayList<>();
            for (int part = SINK; part <= DEAD_LETTERS; part++) {
                String label = open.at(part);
                if (began.containsKey(label)) {
                    enter("precommit", label);
                    if (state(label) != State.OPEN) {
                        throw error("unavailable", "precommit");
                    }
                    states.put(label, State.PREPARED);
                    world.pass("after precommit " + label);
                    parts.add(new Prepared(
                            part,
                            profiles.get(part).target,
                            "fake/1",
                            new byte[] {1},
                            records.get(label).size()));
                }
            }
            return parts;
        }

        @Override
        public Verdict commit(Label transaction, Prepared prepared) throws IOException {
            String label = transaction.at(prepared.part);
            enter("commit", label);
            State state = state(label);
            if (state != State.PREPARED) {
                return state == null
                        ? Verdict.UNKNOWN
                        : state == State.COMMITTED ? Verdict.ALREADY_COMMITTED : Verdict.LOST;
            }
            states.put(label, State.COMMITTED);
            visible.get(prepared.part).addAll(records.get(label));
            world.pass("after commit " + label);
            return Verdict.COMMITTED;
        }

        @Override
        public void abort(Label transaction, int part) throws IOException {
            String label = transaction.at(part);
            enter("abort", label);
            aborts++;
            if (state(label) == State.COMMITTED) {
                throw error("conflict", "abort");
            }
            // Like Doris, it does not bar a later `begin`.
            states.replace(label, State.ABORTED);
            world.pass("after abort " + label);
        }

        @Override
        public OptionalLong tick(int part, boolean last) {
            // Every other last call leaves work.
            return last && ++lastTicks % 2 == 1 ? OptionalLong.of(10) : OptionalLong.empty();
        }

        private void enter(String call, String label) throws IOException {
            world.pass("before " + call + " " + label);
            if (isDown) {
                throw error("unavailable", call);
            }
        }
    }
}
