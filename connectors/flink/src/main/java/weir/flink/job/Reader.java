package weir.flink.job;

import static java.util.stream.Collectors.toList;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.flink.api.connector.source.ReaderOutput;
import org.apache.flink.api.connector.source.SourceReader;
import org.apache.flink.connector.kafka.source.split.KafkaPartitionSplit;
import org.apache.flink.core.io.InputStatus;
import weir.flink.contract.WeirException;

/** Turns the splits of Flink's reader into {@link Place}s, and back. The task's thread makes all calls, and also counts the versions. */
final class Reader implements SourceReader<KafkaRecord, KafkaPartitionSplit> {
    private final SourceReader<KafkaRecord, KafkaPartitionSplit> kafka;
    private final Records records;
    private final Description description;
    private final Map<String, String> topicIds = new HashMap<>();

    Reader(SourceReader<KafkaRecord, KafkaPartitionSplit> kafka, Records records, Description description) {
        this.kafka = kafka;
        this.records = records;
        this.description = description;
    }

    @Override
    public void addSplits(List<KafkaPartitionSplit> splits) {
        List<KafkaPartitionSplit> places = new ArrayList<>();
        for (KafkaPartitionSplit split : splits) {
            Place place = Place.of(split, description);
            try {
                places.add(place.checked(description));
            } catch (WeirException e) {
                throw new UncheckedIOException(e);
            }
            records.version(place.getTopicPartition()).set(place.version);
            topicIds.put(place.getTopic(), place.topicId);
        }
        kafka.addSplits(places);
    }

    @Override
    public List<KafkaPartitionSplit> snapshotState(long checkpoint) {
        return kafka.snapshotState(checkpoint).stream()
                .map(split -> new Place(
                        split,
                        split.getStartingOffset(),
                        topicIds.get(split.getTopic()),
                        records.version(split.getTopicPartition()).get()))
                .collect(toList());
    }

    @Override
    public void start() {
        kafka.start();
    }

    @Override
    public InputStatus pollNext(ReaderOutput<KafkaRecord> output) throws Exception {
        return kafka.pollNext(output);
    }

    @Override
    public CompletableFuture<Void> isAvailable() {
        return kafka.isAvailable();
    }

    @Override
    public void notifyNoMoreSplits() {
        kafka.notifyNoMoreSplits();
    }

    @Override
    public void notifyCheckpointComplete(long checkpoint) throws Exception {
        kafka.notifyCheckpointComplete(checkpoint);
    }

    @Override
    public void close() throws IOException {
        try {
            kafka.close();
        } catch (Exception e) {
            throw new IOException("cannot close Kafka's reader", e);
        }
    }
}
