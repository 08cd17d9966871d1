package weir.flink.rules;

import static java.util.stream.Collectors.toList;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import weir.flink.contract.Label;
import weir.flink.contract.PluginException;
import weir.flink.contract.Plugins;
import weir.flink.rules.Entry.Kind;

/** Carries out aborts, and notes them in the register. The caller must know that no checkpoint holds the transaction. */
final class Aborts {
    private static final Logger LOG = LoggerFactory.getLogger(Aborts.class);

    private final Policy policy;
    private final Plugins plugins;
    private final Clock clock;
    private final AtomicLong count = new AtomicLong();

    private enum Occasion {
        SWEEP,
        /** There is no time to retry. */
        CLOSE,
        /** The transaction may be committed, and no writer would repeat the abort. */
        ORPHAN
    }

    Aborts(Policy policy, Plugins plugins, Clock clock) {
        this.policy = policy;
        this.plugins = plugins;
        this.clock = clock;
    }

    /** The current target of each part. */
    static List<String> targets(Plugins plugins) {
        return plugins.profiles().stream().map(profile -> profile.target).collect(toList());
    }

    void inSweep(Register register, Entry entry) throws IOException {
        abort(register, entry, Occasion.SWEEP);
    }

    void atClose(Register register, Label label) throws IOException {
        abort(register, new Entry(label, Kind.OPEN), Occasion.CLOSE);
    }

    void ofOrphan(Register register, Entry entry) throws IOException {
        abort(register, entry, Occasion.ORPHAN);
    }

    long count() {
        return count.get();
    }

    private void abort(Register register, Entry entry, Occasion occasion) throws IOException {
        // A commit or another abort may have removed the file since the listing.
        Optional<List<String>> named = register.targets(entry);
        if (named.isEmpty()) {
            return;
        }
        List<String> targets = named.get().isEmpty() ? targets(plugins) : named.get();
        boolean isComplete = true;
        for (int part = 0; part < targets.size(); part++) {
            if (plugins.writesTo(part, targets.get(part))) {
                abortPart(register, entry.label, part, occasion);
            } else {
                isComplete = false;
                LOG.warn(
                        "Cannot abort {}, because the sink no longer writes to {}. Abort it there, and delete {} in {}",
                        entry.label.at(part),
                        targets.get(part),
                        entry.name(),
                        register.family.path());
            }
        }
        if (!isComplete) {
            return;
        }
        if (entry.kind == Kind.OPEN) {
            LOG.info("Aborted {}", entry.label);
            count.incrementAndGet();
            if (occasion != Occasion.ORPHAN) {
                register.add(entry.label, Kind.ABORTED, targets);
            }
        }
        register.remove(entry.name());
    }

    private void abortPart(Register register, Label label, int part, Occasion occasion) throws IOException {
        plugins.keepSpoolsIn(register.spools());
        Retry.Call<Void> abort = () -> {
            plugins.abort(label, part);
            return null;
        };
        try {
            if (occasion == Occasion.CLOSE) {
                abort.run();
            } else {
                Retry.patiently(clock, "abort " + label.at(part), abort);
            }
        } catch (PluginException e) {
            if (!e.isConflict()) {
                throw e;
            }
            if (!policy.atLeastOnce && occasion != Occasion.ORPHAN) {
                throw OlderState.error(policy, register.family, label);
            }
        }
    }
}
