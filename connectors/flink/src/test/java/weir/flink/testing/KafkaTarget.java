package weir.flink.testing;

import static java.util.stream.Collectors.toList;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.flink.kafka.shaded.org.apache.kafka.clients.admin.Admin;
import org.apache.flink.kafka.shaded.org.apache.kafka.clients.admin.NewTopic;
import org.apache.flink.kafka.shaded.org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.flink.kafka.shaded.org.apache.kafka.clients.admin.TransactionListing;
import org.apache.flink.kafka.shaded.org.apache.kafka.clients.admin.TransactionState;
import org.apache.flink.kafka.shaded.org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.flink.kafka.shaded.org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.flink.kafka.shaded.org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.flink.kafka.shaded.org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.flink.kafka.shaded.org.apache.kafka.common.TopicPartition;
import org.apache.flink.kafka.shaded.org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.flink.kafka.shaded.org.apache.kafka.common.serialization.StringSerializer;
import weir.flink.rules.Ids;

/** A new topic with two partitions. */
public final class KafkaTarget implements Target {
    public final String broker = Server.shared("scripts/kafka.sh", "serve").split(" ", -1)[1];
    public final String topic = Ids.random();
    private final Map<String, Object> client = Map.of("bootstrap.servers", broker, "isolation.level", "read_committed");
    private final List<TopicPartition> partitions = IntStream.range(0, 2)
            .mapToObj(index -> new TopicPartition(topic, index))
            .collect(toList());

    public KafkaTarget() throws Exception {
        try (Admin admin = Admin.create(client)) {
            admin.createTopics(List.of(new NewTopic(topic, partitions.size(), (short) 1)))
                    .all()
                    .get();
        }
    }

    @Override
    public Map<String, String> options() {
        return Map.of("plugin", "kafka", "config.brokers", broker, "config.topic", topic, "grant.tcp", broker);
    }

    /** The committed records, in order within each partition. */
    public List<ConsumerRecord<String, String>> read() throws Exception {
        Wait.until(
                "the broker has written all markers",
                () -> transactions(TransactionState.PREPARE_COMMIT).isEmpty());
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        try (KafkaConsumer<String, String> consumer =
                new KafkaConsumer<>(client, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            Map<TopicPartition, Long> ends = consumer.endOffsets(partitions);
            while (partitions.stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
                consumer.poll(Duration.ofMillis(100)).forEach(records::add);
            }
        }
        return records;
    }

    @Override
    public List<String> records() throws Exception {
        return read().stream().map(ConsumerRecord::value).collect(toList());
    }

    @Override
    public List<String> pending() throws Exception {
        return transactions(TransactionState.ONGOING);
    }

    private List<String> transactions(TransactionState state) throws Exception {
        try (Admin admin = Admin.create(client)) {
            return admin.listTransactions().all().get().stream()
                    .filter(found -> found.state() == state)
                    .map(TransactionListing::transactionalId)
                    .collect(toList());
        }
    }

    public void write(List<ProducerRecord<String, String>> records) throws Exception {
        try (KafkaProducer<String, String> producer =
                new KafkaProducer<>(client, new StringSerializer(), new StringSerializer())) {
            for (ProducerRecord<String, String> record : records) {
                producer.send(record).get();
            }
        }
    }

    /** Deletes the start of the first partition, as retention does. */
    public void deleteBefore(long offset) throws Exception {
        try (Admin admin = Admin.create(client)) {
            admin.deleteRecords(Map.of(partitions.get(0), RecordsToDelete.beforeOffset(offset)))
                    .all()
                    .get();
        }
    }
}
