import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Copies a topic exactly once, with large batches and a commit a second. Arguments: BROKERS FROM TO RECORDS. */
public final class CopyLoop {
    private static final long COMMIT_EVERY_NS = 1_000_000_000L;

    public static void main(String[] arguments) {
        String brokers = arguments[0], from = arguments[1], to = arguments[2];
        long left = Long.parseLong(arguments[3]);
        Map<String, Object> reading = Map.of("bootstrap.servers", brokers, "group.id", to, "isolation.level", "read_committed",
            "auto.offset.reset", "earliest", "enable.auto.commit", false, "max.poll.records", 10_000);
        Map<String, Object> writing = Map.of("bootstrap.servers", brokers, "transactional.id", to, "batch.size", 256 * 1024, "linger.ms", 20);
        try (var consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer());
             var producer = new KafkaProducer<>(writing, new ByteArraySerializer(), new ByteArraySerializer())) {
            consumer.subscribe(List.of(from));
            producer.initTransactions();
            while (left > 0) {
                producer.beginTransaction();
                Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
                long began = System.nanoTime();
                while (left > 0 && System.nanoTime() - began < COMMIT_EVERY_NS) {
                    var records = consumer.poll(Duration.ofMillis(100));
                    for (var one : records) {
                        producer.send(new ProducerRecord<>(to, null, one.timestamp(), one.key(), one.value(), one.headers()));
                    }
                    offsets.putAll(records.nextOffsets());
                    left -= records.count();
                }
                producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
                producer.commitTransaction();
            }
        }
    }
}
