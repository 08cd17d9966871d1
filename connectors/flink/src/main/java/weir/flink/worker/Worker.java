package weir.flink.worker;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicLong;
import weir.flink.contract.Label;
import weir.flink.contract.Plugins;
import weir.flink.contract.Prepared;
import weir.flink.contract.Profile;
import weir.flink.contract.Verdict;
import weir.flink.contract.WeirException;
import weir.flink.contract.WeirRecord;

/** The plugins in one {@code weir worker} process. */
public final class Worker implements Plugins, AutoCloseable {
    private static final int PROTOCOL = 1;
    private static final int WRITER = 0;
    private static final int COMMITTER = 1;
    private static final int DEFERRED = 3;
    /** A busy worker sends a frame every two seconds, and ends a long call by itself. */
    static final long SILENCE_MS = 60_000;

    private static final List<Verdict> VERDICTS =
            List.of(Verdict.COMMITTED, Verdict.ALREADY_COMMITTED, Verdict.LOST, Verdict.UNKNOWN);

    private final Pipe pipe;
    private final List<Profile> profiles = new ArrayList<>();
    private final Batches batches;
    private final SharedFiles files;
    private final AtomicLong recordsSetAside = new AtomicLong();

    public static Worker writer(Program program, Setup setup, Traffic traffic) throws IOException {
        return start(program, setup, WRITER, traffic);
    }

    public static Worker committer(Program program, Setup setup) throws IOException {
        return start(program, setup, COMMITTER, (records, bytes, deadLetters, waitedMs) -> {});
    }

    private static Worker start(Program program, Setup setup, int role, Traffic traffic) throws IOException {
        String name = "the worker of " + (role == WRITER ? "writer " : "committer ") + setup.lane + " of "
                + setup.pipeline + "." + setup.sink;
        Pipe pipe = new Pipe(program.start(), name, SILENCE_MS);
        try {
            return new Worker(pipe, setup, role, traffic);
        } catch (IOException | RuntimeException e) {
            pipe.close();
            throw e;
        }
    }

    private Worker(Pipe pipe, Setup setup, int role, Traffic traffic) throws IOException {
        this.pipe = pipe;
        files = new SharedFiles(setup.store);
        pipe.serve(files);
        greet(pipe);
        Buffer open = new Buffer()
                .u8(role)
                .text(setup.pipeline)
                .text(setup.sink)
                .u32(setup.lane)
                .u32(setup.lanes)
                .bool(setup.hasIds)
                .u32(setup.options.size());
        setup.options.forEach((key, value) -> open.text(key).text(value));
        // The last field says that this side stores files for the worker.
        Answer opened = pipe.call(Request.OPEN, open.bool(true));
        long batchBytes = opened.u32();
        long batchRecords = opened.u32();
        boolean isText = !setup.options.getOrDefault("format", "opaque").equals("opaque");
        batches = new Batches(pipe, traffic, opened.u8() | (isText ? Batch.LINE_FEEDS : 0), batchBytes, batchRecords);
        for (long left = opened.u32(); left > 0; left--) {
            profiles.add(profile(opened));
        }
    }

    static void greet(Pipe pipe) throws IOException {
        Answer hello = pipe.call(Request.HELLO, new Buffer().u32(PROTOCOL));
        if (hello.u32() != PROTOCOL) {
            throw new WeirException(
                    "flink-binary",
                    "Weir " + hello.text()
                            + " does not match this jar. Set the option `binary` to the `weir` of the jar's version");
        }
    }

    private static Profile profile(Answer answer) {
        String target = answer.text();
        List<String> otherNames = new ArrayList<>();
        for (long left = answer.u32(); left > 0; left--) {
            otherNames.add(answer.text());
        }
        boolean isDeferred = answer.u8() == DEFERRED;
        long lifetimeS = answer.i64();
        long quietMs = answer.u32() + answer.u32();
        return new Profile(
                target,
                otherNames,
                lifetimeS == 0 ? Profile.FOR_EVER : 1000 * lifetimeS,
                quietMs,
                answer.bool(),
                isDeferred);
    }

    @Override
    public List<Profile> profiles() {
        return profiles;
    }

    @Override
    public void begin(Label label) throws IOException {
        begin(label, "");
    }

    @Override
    public void begin(Label label, String awaited) throws IOException {
        Buffer request = new Buffer().u64(label.epoch).text(label.at(SINK)).text(label.at(DEAD_LETTERS));
        pipe.call(Request.BEGIN, awaited.isEmpty() ? request : request.text(awaited));
    }

    @Override
    public void write(WeirRecord record) throws IOException {
        batches.add(record);
    }

    @Override
    public List<Prepared> precommit() throws IOException {
        batches.flush();
        Answer answer = pipe.call(Request.PRECOMMIT, new Buffer());
        List<Prepared> parts = new ArrayList<>();
        for (long left = answer.u32(); left > 0; left--) {
            int part = answer.u8();
            parts.add(new Prepared(part, profiles.get(part).target, answer.text(), answer.bytes(), answer.i64()));
        }
        return parts;
    }

    @Override
    public Verdict commit(Label label, Prepared prepared) throws IOException {
        Buffer request =
                transaction(label, prepared.part).text(prepared.handleFormat).bytes(prepared.handle);
        Answer answer = pipe.call(Request.COMMIT, request);
        Verdict verdict = VERDICTS.get(answer.u8());
        if (answer.hasMore()) {
            recordsSetAside.addAndGet(answer.i64());
        }
        return verdict;
    }

    /** The number of records that this worker's commits have set aside. */
    public long recordsSetAside() {
        return recordsSetAside.get();
    }

    @Override
    public void keepSpoolsIn(String folder) {
        files.useFolder(folder);
    }

    @Override
    public void abort(Label label, int part) throws IOException {
        pipe.call(Request.ABORT, transaction(label, part));
    }

    private static Buffer transaction(Label label, int part) {
        return new Buffer().u8(part).u64(label.epoch).text(label.at(part));
    }

    @Override
    public OptionalLong tick(int part, boolean last) throws IOException {
        long pauseMs = pipe.call(Request.TICK, new Buffer().u8(part).bool(last)).i64();
        return pauseMs < 0 ? OptionalLong.empty() : OptionalLong.of(pauseMs);
    }

    /** Ends the process, also within a call. */
    @Override
    public void close() {
        pipe.close();
    }
}
