package weir.flink.rules;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import weir.flink.contract.Label;
import weir.flink.contract.Plugins;
import weir.flink.contract.Prepared;
import weir.flink.contract.Verdict;
import weir.flink.contract.WeirException;
import weir.flink.rules.Entry.Kind;

/** Carries out the work of completed checkpoints, oldest first. After a restore, Flink repeats that work. */
public final class Committer {
    private static final Logger LOG = LoggerFactory.getLogger(Committer.class);

    private final Policy policy;
    private final Attempt attempt;
    private final Plugins plugins;
    private final Store store;
    private final Clock clock;
    private final Aborts aborts;
    private final Timer timer;
    /** The label of each writer's newest {@code .done} file. */
    private final Map<String, Label> newestDone = new HashMap<>();

    public Committer(Policy policy, Attempt attempt, Plugins plugins, Store store, Clock clock) {
        this.policy = policy;
        this.attempt = attempt;
        this.plugins = plugins;
        this.store = store;
        this.clock = clock;
        aborts = new Aborts(policy, plugins, clock);
        timer = new Timer(plugins, clock);
    }

    /** Returns false if this was a transaction that had been committed before. */
    public boolean settle(Committable work) throws IOException {
        timer.check();
        Register register = new Register(store, Family.stored(work.family, policy));
        if (isRestored(work)) {
            Ending.refuseEnded(register);
        }
        if (work instanceof Commit) {
            return commit(register, (Commit) work);
        }
        sweep(register, (Sweep) work);
        return true;
    }

    /** Whether this work comes from the checkpoint that the task was restored from. */
    public boolean isRestored(Committable work) {
        return work.epoch <= attempt.restored;
    }

    private boolean commit(Register register, Commit commit) throws IOException {
        Label label = commit.label;
        boolean isNew = false;
        // The target of a deferred sink forgets its idempotency keys, so a marked transaction is never sent again.
        boolean hasSpools = commit.parts.stream().anyMatch(part -> plugins.isDeferred(part.part));
        if (!hasSpools || !register.confirms(label)) {
            plugins.keepSpoolsIn(register.spools());
            for (Prepared part : commit.parts) {
                isNew |= commitPart(register, label, part);
            }
        }
        // One file vouches for all parts, so it must follow the last commit.
        register.add(label, Kind.DONE, List.of());
        if (hasSpools) {
            register.removeSpools(label);
        }
        register.remove(label, Kind.OPEN);
        Label earlier = newestDone.put(label.writer, label);
        if (earlier != null && earlier.epoch < label.epoch) {
            register.remove(earlier, Kind.DONE);
        }
        return isNew;
    }

    private boolean commitPart(Register register, Label label, Prepared part) throws IOException {
        if (!plugins.writesTo(part.part, part.target)) {
            if (!register.confirms(label)) {
                giveUp(
                        register,
                        label,
                        part,
                        "flink-other-target",
                        "is no longer this sink's target. Restore the earlier options until the transaction is committed");
            }
            return false;
        }
        Verdict verdict = Retry.patiently(clock, "commit " + label.at(part.part), () -> plugins.commit(label, part));
        if (verdict == Verdict.LOST && plugins.isDeferred(part.part)) {
            // A committer that Flink has replaced may just have finished the transaction.
            if (!register.confirms(label)) {
                giveUp(
                        register,
                        label,
                        part,
                        "flink-transaction-lost",
                        "may lack its records, because " + register.family.path()
                                + " has neither an intact spool nor a mark of the commit. Restore that folder, or restore an earlier savepoint with the option `fork` set to `"
                                + policy.forkAlso(register.family.id) + "`, which writes other records twice");
            }
        } else if (verdict == Verdict.LOST) {
            giveUp(
                    register,
                    label,
                    part,
                    "flink-transaction-lost",
                    "has lost the transaction, and Flink cannot repair that. Restore an earlier savepoint with the option `fork` set to `"
                            + policy.forkAlso(register.family.id) + "`, which writes other records twice");
        } else if (verdict == Verdict.UNKNOWN && !register.confirms(label)) {
            giveUp(
                    register,
                    label,
                    part,
                    "flink-transaction-unknown",
                    "does not remember the transaction. Check whether its records are in the target. If not, restore an earlier savepoint with the option `fork` set to `"
                            + policy.forkAlso(register.family.id) + "`");
        }
        return verdict == Verdict.COMMITTED;
    }

    /** Throws, unless the option {@code skip} covers the transaction. */
    private void giveUp(Register register, Label label, Prepared part, String code, String problem)
            throws WeirException {
        String transaction = label.at(part.part) + " with " + part.records + " records";
        if (!policy.skips(register.family.id, label.epoch)) {
            throw new WeirException(
                    code,
                    "cannot commit " + transaction + ": " + part.target + " " + problem
                            + ". To continue without these records, set the option `skip` to `"
                            + policy.skipAlso(register.family.id, label.epoch) + "`");
        }
        LOG.warn("Skipped {} at {} after {}, as the option `skip` allows", transaction, part.target, code);
    }

    private void sweep(Register register, Sweep sweep) throws IOException {
        for (String name : sweep.aborts) {
            aborts.inSweep(
                    register, Entry.parse(name).orElseThrow(() -> new IOException("the state holds a damaged abort")));
        }
        for (String name : sweep.deletes) {
            register.remove(name);
        }
        if (sweep.last) {
            timer.finish();
        }
        // A checkpoint of this run has completed, so all committers have repeated the restored commits. Lane 0 may end
        // before the others, and each of them then makes its own last call.
        if (attempt.lane == 0 && sweep.epoch > attempt.restored && !sweep.last) {
            timer.start();
        }
    }

    public long aborts() {
        return aborts.count();
    }

    public void close() {
        timer.stop();
    }
}
