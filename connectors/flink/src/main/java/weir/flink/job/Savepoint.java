package weir.flink.job;

import static java.util.stream.Collectors.toList;

import java.io.DataInputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.flink.api.common.ExecutionConfig;
import org.apache.flink.api.common.state.ListStateDescriptor;
import org.apache.flink.api.common.typeutils.base.array.BytePrimitiveArraySerializer;
import org.apache.flink.connector.kafka.source.split.KafkaPartitionSplit;
import org.apache.flink.core.fs.CloseableRegistry;
import org.apache.flink.core.io.SimpleVersionedSerialization;
import org.apache.flink.core.io.SimpleVersionedSerializer;
import org.apache.flink.metrics.groups.UnregisteredMetricsGroup;
import org.apache.flink.runtime.checkpoint.Checkpoints;
import org.apache.flink.runtime.checkpoint.OperatorState;
import org.apache.flink.runtime.checkpoint.OperatorSubtaskState;
import org.apache.flink.runtime.checkpoint.metadata.CheckpointMetadata;
import org.apache.flink.runtime.metrics.groups.InternalSinkCommitterMetricGroup;
import org.apache.flink.runtime.state.CompletedCheckpointStorageLocation;
import org.apache.flink.runtime.state.DefaultOperatorStateBackendBuilder;
import org.apache.flink.runtime.state.OperatorStateBackend;
import org.apache.flink.runtime.state.filesystem.AbstractFsCheckpointStorageAccess;
import org.apache.flink.streaming.runtime.operators.sink.committables.CommittableCollectorSerializer;
import weir.flink.StateSerializer;
import weir.flink.rules.Committable;
import weir.flink.rules.Family;

/** A savepoint or retained checkpoint, read on the client. Flink's public reader would need a job, and a jar that is not in {@code lib/}. */
final class Savepoint {
    final long id;
    final List<KafkaPartitionSplit> splits = new ArrayList<>();
    /** A writer's state, by pipeline and sink. */
    final Map<String, String> families = new TreeMap<>();

    final List<Committable> decided = new ArrayList<>();

    Savepoint(String path) throws IOException {
        CompletedCheckpointStorageLocation location = AbstractFsCheckpointStorageAccess.resolveCheckpointPointer(path);
        try (DataInputStream in =
                new DataInputStream(location.getMetadataHandle().openInputStream())) {
            CheckpointMetadata metadata = Checkpoints.loadCheckpointMetadata(
                    in, Savepoint.class.getClassLoader(), location.getExternalPointer());
            id = metadata.getCheckpointId();
            for (OperatorState operator : metadata.getOperatorStates()) {
                for (OperatorSubtaskState subtask : operator.getStates()) {
                    add(subtask);
                }
            }
        }
    }

    /** The names are those of Flink's operators, and must stay for its own old savepoints. */
    private void add(OperatorSubtaskState subtask) throws IOException {
        try (CloseableRegistry streams = new CloseableRegistry();
                OperatorStateBackend state = new DefaultOperatorStateBackendBuilder(
                                Savepoint.class.getClassLoader(),
                                new ExecutionConfig(),
                                false,
                                subtask.getManagedOperatorState(),
                                streams)
                        .build()) {
            splits.addAll(read(state, "SourceReaderState", new Place.Serializer()));
            read(state, "writer_raw_states", StateSerializer.WRITER)
                    .forEach(path -> families.put(Family.owner(path), path));
            read(
                    state,
                    "streaming_committer_raw_states",
                    new CommittableCollectorSerializer<>(
                            StateSerializer.collecting(decided),
                            0,
                            1,
                            InternalSinkCommitterMetricGroup.wrap(
                                    UnregisteredMetricsGroup.createOperatorMetricGroup())));
        } catch (IOException e) {
            throw e;
        } catch (Exception | LinkageError e) {
            throw new IOException("its state has an unknown form: " + e, e);
        }
    }

    private static <T> List<T> read(OperatorStateBackend state, String name, SimpleVersionedSerializer<T> serializer)
            throws Exception {
        List<T> all = new ArrayList<>();
        for (byte[] bytes : state.getListState(new ListStateDescriptor<>(name, BytePrimitiveArraySerializer.INSTANCE))
                .get()) {
            all.add(SimpleVersionedSerialization.readVersionAndDeSerialize(serializer, bytes));
        }
        return all;
    }

    List<Committable> decidedBy(String owner) {
        return decided.stream()
                .filter(work -> Family.owner(work.family).equals(owner))
                .collect(toList());
    }
}
