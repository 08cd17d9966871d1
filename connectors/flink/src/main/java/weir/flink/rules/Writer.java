package weir.flink.rules;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import weir.flink.contract.Label;
import weir.flink.contract.PluginException;
import weir.flink.contract.Plugins;
import weir.flink.contract.Prepared;
import weir.flink.contract.WeirException;
import weir.flink.contract.WeirRecord;
import weir.flink.rules.Entry.Kind;

/**
 * Fills and prepares the transactions of one lane. Each barrier calls {@link #prepare} and then {@link #snapshot}. After
 * an exception, only {@link #close} may follow.
 *
 * <p>A left-over transaction can hold a lock that the replay needs. The write then fails before the barrier that allows
 * the abort, at every restart. Two rules end this loop: see {@link #defer} and {@link #close}.
 */
public final class Writer {
    /** How long a writer with a deferred error lets the other lanes sweep. */
    static final long GRACE_MS = 30_000;

    public static final String STOPPED_CODE = "flink-stopped";
    /** The endings of two notes of a job: the error that has stopped it, and the schema whose columns all lanes must add first. */
    private static final String STOPPED = ".stopped";

    private static final String AWAITED = ".awaited";
    private static final Logger LOG = LoggerFactory.getLogger(Writer.class);

    private final String id = Ids.random();
    private final Policy policy;
    private final Store store;
    private final Attempt attempt;
    private final Plugins plugins;
    private final Clock clock;
    private final Expiry expiry;
    private final Register register;
    private final Aborts aborts;
    private final Sweeps sweeps;
    /** The checkpoints that hold {@link #prepared}, should they complete. */
    private final List<Long> offeredTo = new ArrayList<>();

    private long epoch;
    private boolean hasBegun;
    private boolean hasSwept;
    /** The schema that the last {@code begin} has seen, or empty. */
    private String awaited = "";
    /** This field and the next two are null if there is none. */
    private Label open;

    private Label prepared;
    private PluginException deferred;

    /** Finds the family and runs the guards. {@code state} is the result of an earlier {@link #snapshot}. */
    public Writer(
            Policy policy,
            Checkpoints checkpoints,
            Attempt attempt,
            Optional<String> state,
            Plugins plugins,
            Store store,
            Clock clock)
            throws IOException {
        this.policy = policy;
        this.store = store;
        this.attempt = attempt;
        this.plugins = plugins;
        this.clock = clock;
        epoch = attempt.restored + 1;
        expiry = new Expiry(policy, checkpoints, plugins, clock);
        aborts = new Aborts(policy, plugins, clock);

        FamilyNotes notes = new FamilyNotes(policy, checkpoints, attempt, store);
        Optional<Family> own = notes.announce(state);
        Family family = own.isPresent() ? own.get() : notes.await(clock);
        LOG.info(
                "Lane {} of {} is the writer {}, with the register {}", attempt.lane, attempt.lanes, id, family.path());
        Orphans.refuseOwn(policy, family);
        register = new Register(store, family);
        Ending.refuseEnded(register);
        Ending.refuseRepeat(policy, family, attempt, store);
        Optional<String> stop = register.note(attempt.jobKey + STOPPED);
        if (stop.isPresent()) {
            throw new WeirException(
                    STOPPED_CODE,
                    "the job stays stopped until you start it again from its last checkpoint, after " + stop.get());
        }
        sweeps = new Sweeps(policy, attempt, id, register, plugins, clock);
        if (attempt.lane == 0) {
            Orphans.visit(policy, family, store, aborts);
        }
    }

    public void write(WeirRecord record) throws IOException {
        if (deferred != null) {
            return;
        }
        try {
            if (open == null) {
                begin();
            }
            plugins.write(record);
        } catch (PluginException e) {
            defer(e);
        }
    }

    private void begin() throws IOException {
        open = Label.of(policy.pipeline, id, epoch, attempt.lane);
        expiry.began(open);
        register.add(open, Kind.OPEN, Aborts.targets(plugins));
        if (!hasBegun) {
            Ending.refuseRival(policy, register, store, open);
            hasBegun = true;
        }
        awaited = register.note(attempt.jobKey + AWAITED).orElse("");
        plugins.keepSpoolsIn(register.spools());
        plugins.begin(open, awaited);
    }

    /** Makes each later attempt of this job fail at its start, after Flink has repeated the pending commits. */
    public void stopJob(WeirException error) throws IOException {
        register.addNote(attempt.jobKey + STOPPED, error.getMessage());
    }

    /** Holds an error back until the first snapshot has swept. That snapshot fails, so the dropped records come again. */
    private void defer(PluginException error) throws IOException {
        if (error.stopsJob()) {
            stopJob(error);
        }
        if (!error.awaited().isEmpty() && !error.awaited().equals(awaited)) {
            register.addNote(attempt.jobKey + AWAITED, error.awaited());
            throw error;
        }
        if (hasSwept || !error.mayBeLock()) {
            throw error;
        }
        LOG.warn(
                "Lane {} will abort leftover transactions at the next checkpoint, and then fail so that Flink writes its records again: {}",
                attempt.lane,
                error.getMessage());
        deferred = error;
    }

    /** Ends the epoch. {@code last} is true at the end of the input. */
    public List<Committable> prepare(boolean last) throws IOException {
        List<Committable> work = new ArrayList<>();
        if (open != null && deferred == null) {
            try {
                end(plugins.precommit()).ifPresent(work::add);
            } catch (PluginException e) {
                defer(e);
            }
        }
        sweeps.plan(epoch, last).ifPresent(work::add);
        return work;
    }

    private Optional<Commit> end(List<Prepared> parts) throws IOException {
        if (!awaited.isEmpty() && parts.stream().anyMatch(part -> part.part == Plugins.SINK)) {
            register.remove(attempt.jobKey + AWAITED);
        }
        if (policy.atLeastOnce || parts.isEmpty()) {
            for (Prepared part : parts) {
                commitAtOnce(open, part);
            }
            register.remove(open, Kind.OPEN);
            open = null;
            return Optional.empty();
        }
        prepared = open;
        open = null;
        offeredTo.clear();
        return Optional.of(new Commit(register.family.path(), prepared, parts));
    }

    private void commitAtOnce(Label label, Prepared part) throws IOException {
        if (!Retry.patiently(clock, "commit " + label.at(part.part), () -> plugins.commit(label, part))
                .isSuccess()) {
            throw new WeirException(
                    "flink-replay",
                    part.target + " does not confirm the transaction " + label.at(part.part)
                            + ". Flink writes its records again after a restart");
        }
    }

    /** Returns the writer's state. */
    public String snapshot(long checkpoint) throws IOException {
        Ending.refuseEnded(register);
        if (!hasSwept) {
            sweeps.first(aborts);
            hasSwept = true;
        }
        if (deferred != null) {
            register.addVoid(attempt.jobKey, checkpoint);
            if (attempt.lanes > 1) {
                clock.sleep(GRACE_MS);
            }
            throw deferred;
        }
        expiry.check(register);
        epoch = checkpoint + 1;
        if (expiry.isSettled()) {
            prepared = null;
        } else {
            offeredTo.add(checkpoint);
        }
        return register.family.path();
    }

    /**
     * Aborts the open transaction. It also aborts the last prepared one, if no checkpoint can hold it. Otherwise the lanes
     * that prepared while another lane failed would leave new locks.
     */
    public void close() throws IOException {
        if (open != null) {
            aborts.atClose(register, open);
        }
        if (prepared != null && isNeverDecided()) {
            aborts.atClose(register, prepared);
        }
    }

    private boolean isNeverDecided() throws IOException {
        for (long checkpoint : offeredTo) {
            if (!register.hasVoid(attempt.jobKey, checkpoint)) {
                return false;
            }
        }
        return true;
    }

    public long aborts() {
        return aborts.count();
    }

    public long oldestOpenAgeMs() {
        return expiry.oldestAgeMs();
    }
}
