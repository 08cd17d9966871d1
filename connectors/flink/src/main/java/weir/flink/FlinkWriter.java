package weir.flink;

import java.io.IOException;
import java.util.Collection;
import java.util.List;
import org.apache.flink.api.connector.sink2.CommittingSinkWriter;
import org.apache.flink.api.connector.sink2.StatefulSinkWriter;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import weir.flink.contract.WeirException;
import weir.flink.contract.WeirRecord;
import weir.flink.rules.Committable;
import weir.flink.rules.Writer;
import weir.flink.worker.Worker;

/** Hands Flink's calls to a {@link Writer}. */
final class FlinkWriter<T> implements StatefulSinkWriter<T, String>, CommittingSinkWriter<T, Committable> {
    private static final long CLOSE_MS = 9_000;
    private static final Logger LOG = LoggerFactory.getLogger(FlinkWriter.class);

    private final WeirRecord record = new WeirRecord();
    private final RecordSerializer<T> serializer;
    private final boolean hasIds;
    private final Writer writer;
    private final Worker worker;
    private final PermanentErrors errors;
    private boolean hasEnded;

    FlinkWriter(RecordSerializer<T> serializer, Writer writer, Worker worker, PermanentErrors errors) {
        this.errors = errors;
        this.serializer = serializer;
        this.writer = writer;
        this.worker = worker;
        hasIds = serializer.hasIds();
    }

    @Override
    public void write(T element, Context context) throws IOException {
        try {
            serializeAndWrite(element, context);
        } catch (WeirException e) {
            throw failed(e);
        }
    }

    private void serializeAndWrite(T element, Context context) throws IOException {
        record.clear();
        serializer.serialize(element, record);
        if (record.isSkipped()) {
            return;
        }
        if (hasIds && record.split().isEmpty()) {
            throw new WeirException(
                    "flink-record", "the serializer declares ids, but a record has none. Call `id` for each record");
        }
        if (record.timestamp() == WeirRecord.NO_TIMESTAMP) {
            Long timestamp = context.timestamp();
            if (timestamp != null) {
                record.timestamp(timestamp);
            }
        }
        writer.write(record);
    }

    /** {@link #prepareCommit} always follows, and sends the remaining records. */
    @Override
    public void flush(boolean endOfInput) {
        hasEnded = endOfInput;
    }

    @Override
    public Collection<Committable> prepareCommit() throws IOException {
        try {
            return writer.prepare(hasEnded);
        } catch (WeirException e) {
            throw failed(e);
        }
    }

    @Override
    public List<String> snapshotState(long checkpoint) throws IOException {
        try {
            return List.of(writer.snapshot(checkpoint));
        } catch (WeirException e) {
            throw failed(e);
        }
    }

    /** Returns the error. If no restart can fix it, the job's next attempt fails for good, or a metric shows it. */
    private WeirException failed(WeirException error) throws IOException {
        if (error.isPermanent() && errors.mayFailJob()) {
            writer.stopJob(error);
        }
        errors.handle(error, false);
        return error;
    }

    /** Never throws, and takes less than ten seconds. Otherwise Flink could end the whole TaskManager. */
    @Override
    public void close() {
        Thread aborting = new Thread(this::abortUndecided, "weir-close");
        aborting.setDaemon(true);
        aborting.start();
        boolean isInterrupted = Thread.interrupted();
        try {
            aborting.join(CLOSE_MS);
        } catch (InterruptedException e) {
            isInterrupted = true;
        }
        worker.close();
        aborting.interrupt();
        if (isInterrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private void abortUndecided() {
        try {
            writer.close();
        } catch (IOException | RuntimeException e) {
            LOG.warn("Cannot abort the writer's last transaction, so the next run will: {}", e.getMessage());
        }
    }
}
