package weir.flink.rules;

import static java.util.stream.Collectors.toList;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import weir.flink.contract.Plugins;
import weir.flink.rules.Entry.Kind;

/**
 * Finds the transactions that other writers have left in a writer's lanes.
 *
 * <p>A listing cannot tell a predecessor's transaction from a successor's, and a zombie must never abort the latter. So
 * each sweep waits for a proof that its writer was still current after it had listed the folder.
 */
final class Sweeps {
    static final long EVERY_MS = 60_000;
    /** Without this limit, a loop of restarts would make a sweep outlast the checkpoint's time-out. */
    static final int MOST_REPEATS = 8;

    private final Policy policy;
    private final Attempt attempt;
    private final String writer;
    private final Register register;
    private final Clock clock;
    private final long quietMs;
    private final Set<String> atStart;
    /** When this writer first saw each {@code .aborted} file, oldest first. */
    private final Map<String, Long> seen = new LinkedHashMap<>();

    private long dueAt;

    /** Lists the folder, and aborts nothing. */
    Sweeps(Policy policy, Attempt attempt, String writer, Register register, Plugins plugins, Clock clock)
            throws IOException {
        this.policy = policy;
        this.attempt = attempt;
        this.writer = writer;
        this.register = register;
        this.clock = clock;
        quietMs = plugins.profiles().stream()
                .mapToLong(profile -> profile.quietMs)
                .max()
                .orElse(0);
        dueAt = clock.nowMs();
        atStart = new HashSet<>(guardedListing());
    }

    /** Runs at the first snapshot, which is the proof: Flink starts a checkpoint only when all its tasks run. */
    void first(Aborts aborts) throws IOException {
        for (Entry entry : others(guardedListing(), Kind.OPEN)) {
            if (atStart.contains(entry.name())) {
                aborts.inSweep(register, entry);
            }
        }
    }

    /** Plans a later sweep, if one is due. The committer runs it, and so the completed checkpoint is the proof. */
    Optional<Sweep> plan(long epoch, boolean last) throws IOException {
        if (!last && clock.nowMs() < dueAt) {
            return Optional.empty();
        }
        dueAt = clock.nowMs() + EVERY_MS;
        List<String> names = register.names();
        List<String> aborts = new ArrayList<>(names(others(names, Kind.OPEN)));
        aborts.addAll(repeats(names(others(names, Kind.ABORTED))));
        return Optional.of(new Sweep(register.family.path(), epoch, aborts, obsolete(names), last));
    }

    /** The aborted transactions that no late request can begin any more. */
    private List<String> repeats(List<String> aborted) {
        long now = clock.nowMs();
        seen.keySet().retainAll(new HashSet<>(aborted));
        aborted.forEach(name -> seen.putIfAbsent(name, now));
        List<String> due = seen.keySet().stream()
                .filter(name -> now - seen.get(name) >= quietMs)
                .limit(MOST_REPEATS)
                .collect(toList());
        // A file that stays, because its target has changed, must queue again behind the others.
        due.forEach(seen::remove);
        return due;
    }

    private List<String> obsolete(List<String> names) {
        List<String> obsolete = new ArrayList<>();
        // The guard against an older state needs the earlier files until a newer one exists.
        if (Register.entries(names, Kind.DONE).stream().anyMatch(done -> done.label.epoch > attempt.restored)) {
            others(names, Kind.DONE).stream()
                    .filter(done -> done.label.epoch <= attempt.restored)
                    .forEach(done -> obsolete.add(done.name()));
        }
        if (attempt.lane == 0) {
            names.stream()
                    .filter(name -> Register.isVoid(name) && atStart.contains(name))
                    .forEach(obsolete::add);
        }
        return obsolete;
    }

    private List<String> guardedListing() throws IOException {
        List<String> names = register.names();
        OlderState.check(policy, register.family, names, attempt.restored);
        return names;
    }

    private List<Entry> others(List<String> names, Kind kind) {
        return Register.entries(names, kind).stream()
                .filter(entry -> attempt.owns(entry.label.lane) && !entry.label.writer.equals(writer))
                .collect(toList());
    }

    private static List<String> names(List<Entry> entries) {
        return entries.stream().map(Entry::name).collect(toList());
    }
}
