package weir.flink.worker;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import weir.flink.contract.WeirException;

/**
 * Requests and answers over a worker's stdin and stdout. Threads of its own do the I/O, because a blocked write ignores
 * interrupts, and would hang Flink's cancel. Several threads may send.
 */
final class Pipe implements AutoCloseable {
    private static final long EXIT_WAIT_MS = 2_000;

    private final Process process;
    private final String name;
    private final long silenceNanos;
    private final WorkerLog log;
    private final Thread logger;
    private final Thread sender;
    private final BlockingQueue<Answer> fileOperations = new LinkedBlockingQueue<>();
    private final BlockingQueue<Call> unsent = new LinkedBlockingQueue<>();
    private final SpareArray spare = new SpareArray();
    /** The lock of this object guards these two. */
    private final Queue<Call> unanswered = new ArrayDeque<>();

    private String death;

    /** Null if this pipe stores no files. */
    private volatile Thread fileServer;

    private volatile long lastHeard = System.nanoTime();

    /** A request on its way. */
    final class Call {
        private final Request request;
        private final List<Buffer> fields;
        private final CountDownLatch ended = new CountDownLatch(1);
        private Answer answer;

        private Call(Request request, List<Buffer> fields) {
            this.request = request;
            this.fields = fields;
        }

        /** Waits for the answer. Kills a worker that stays silent. */
        Answer await() throws IOException {
            long began = System.nanoTime();
            try {
                for (long left = silenceNanos; !ended.await(left, NANOSECONDS); ) {
                    long now = System.nanoTime();
                    left = silenceNanos - Math.min(now - began, now - lastHeard);
                    if (left <= 0) {
                        end("was killed, because it had been silent for " + NANOSECONDS.toSeconds(silenceNanos)
                                + " s. Check whether its machine is overloaded");
                    }
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new InterruptedIOException("interrupted while waiting for " + name);
            }
            if (answer == null) {
                throw died();
            }
            return answer.orThrow();
        }
    }

    /** {@code name} begins messages. A worker that owes an answer must send a frame within {@code silenceMs}. */
    Pipe(Process process, String name, long silenceMs) {
        this.process = process;
        this.name = name;
        silenceNanos = MILLISECONDS.toNanos(silenceMs);
        log = new WorkerLog(name);
        logger = daemon("log", () -> log.copy(process.getErrorStream()));
        sender = daemon("send", this::sendAll);
        daemon("receive", this::receiveAll);
    }

    private Thread daemon(String job, Runnable work) {
        Thread thread = new Thread(work, "weir-" + process.pid() + "-" + job);
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    /** Runs the worker's file operations on a thread of their own, so that slow storage does not look like silence. */
    void serve(SharedFiles files) {
        fileServer = daemon("files", () -> {
            try {
                while (!hasEnded()) {
                    Answer operation = fileOperations.take();
                    Buffer result = files.run(operation);
                    operation.releaseTo(spare);
                    unsent.add(new Call(Request.FILE_RESULT, List.of(result)));
                }
            } catch (InterruptedException expected) {
                // The worker has ended.
            } finally {
                files.close();
            }
        });
    }

    private synchronized boolean hasEnded() {
        return death != null;
    }

    /** Returns at once. The fields must not change until the answer. */
    synchronized Call send(Request request, List<Buffer> fields) throws WeirException {
        if (death != null) {
            throw died();
        }
        Call call = new Call(request, fields);
        unanswered.add(call);
        unsent.add(call);
        return call;
    }

    Answer call(Request request, Buffer fields) throws IOException {
        return send(request, List.of(fields)).await();
    }

    private void sendAll() {
        try (OutputStream out = process.getOutputStream()) {
            while (true) {
                Call call = unsent.take();
                new Buffer()
                        .u32(1 + call.fields.stream().mapToInt(Buffer::size).sum())
                        .u8(call.request.kind)
                        .writeTo(out);
                for (Buffer field : call.fields) {
                    field.writeTo(out);
                }
                out.flush();
            }
        } catch (IOException | InterruptedException expected) {
            // The worker has ended, and the receiving thread reports why.
        }
    }

    private void receiveAll() {
        try (InputStream in = process.getInputStream()) {
            while (true) {
                Answer answer = Answer.read(in, spare);
                lastHeard = System.nanoTime();
                if (answer.isFileOperation()) {
                    fileOperations.add(answer);
                } else if (!answer.isBusy()) {
                    deliver(answer);
                }
            }
        } catch (EOFException e) {
            end(exit());
        } catch (IOException e) {
            end("was killed, because " + e.getMessage()
                    + ". The option `binary` must point to the `weir` of this jar's version");
        }
    }

    private synchronized void deliver(Answer answer) throws IOException {
        if (unanswered.isEmpty() || !answer.fits(unanswered.element().request)) {
            throw new IOException("its response matches no request");
        }
        Call call = unanswered.remove();
        call.answer = answer;
        call.ended.countDown();
    }

    private String exit() {
        try {
            if (process.waitFor(EXIT_WAIT_MS, MILLISECONDS)) {
                logger.join(EXIT_WAIT_MS);
                int code = process.exitValue();
                String hint = code == 128 + 9
                        ? ". If the kernel killed it, raise `taskmanager.memory.jvm-overhead.min` and `.max`"
                        : "";
                return "has ended with exit code " + code + hint + log.lastWords();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return "has closed its output" + log.lastWords();
    }

    /** Kills the worker, and fails all requests. The first reason stays. */
    private synchronized void end(String reason) {
        if (death == null) {
            death = reason;
        }
        // `Process.destroyForcibly` would also close stdin, and wait for a blocked write.
        process.toHandle().destroyForcibly();
        unanswered.forEach(call -> call.ended.countDown());
        unanswered.clear();
        sender.interrupt();
        if (fileServer != null) {
            fileServer.interrupt();
        }
    }

    private synchronized WeirException died() {
        return new WeirException("flink-worker", name + " (process " + process.pid() + ") " + death);
    }

    /** A worker keeps nothing that it could save, so this kills it. */
    @Override
    public void close() {
        end("was closed");
    }
}
