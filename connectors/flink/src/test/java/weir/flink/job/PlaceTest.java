package weir.flink.job;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.apache.flink.connector.kafka.source.split.KafkaPartitionSplit;
import org.apache.flink.connector.kafka.source.split.KafkaPartitionSplitSerializer;
import org.apache.flink.kafka.shaded.org.apache.kafka.common.TopicPartition;
import org.junit.jupiter.api.Test;

class PlaceTest {
    /** That version used the source of Flink unchanged. */
    @Test
    void aSplitOfVersion030IsRead() throws Exception {
        KafkaPartitionSplitSerializer old = new KafkaPartitionSplitSerializer();
        KafkaPartitionSplit split = new KafkaPartitionSplit(new TopicPartition("orders", 3), 17, 40);
        assertEquals(split, new Place.Serializer().deserialize(old.getVersion(), old.serialize(split)));
    }
}
