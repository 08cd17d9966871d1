import io.apicurio.registry.utils.converter.avro.AvroData;
import io.debezium.embedded.Connect;
import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.ChangeEventFormat;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.source.SourceRecord;

/**
 * Runs a connector of Debezium, by default for PostgreSQL, until stdin closes. Each event goes to two topics: TOPIC.json gets Kafka Connect's JSON, and
 * TOPIC.avro gets Avro. A new row of the table `marks` is printed instead, once all earlier events are in Kafka.
 * With the setting `capture.suffixes=false`, the JSON goes to TOPIC itself, as under Kafka Connect.
 * Arguments: BROKERS SCHEMA_FOLDER SETTING=VALUE...
 */
public final class Capture {
    private final KafkaProducer<byte[], byte[]> producer;
    private final Path schemas;
    private final JsonConverter json = new JsonConverter();
    private final AvroData avro = new AvroData(100);
    private final Map<Schema, Integer> ids = new HashMap<>();
    private boolean hasSuffixes;

    private Capture(String brokers, Path schemas) {
        this.schemas = schemas;
        producer = new KafkaProducer<>(Map.of("bootstrap.servers", brokers), new ByteArraySerializer(), new ByteArraySerializer());
        json.configure(Map.of(), false);
    }

    public static void main(String[] arguments) throws IOException {
        java.util.logging.Logger.getLogger("").setLevel(java.util.logging.Level.SEVERE);
        var capture = new Capture(arguments[0], Path.of(arguments[1]));
        var settings = new Properties();
        settings.putAll(Map.of("name", "capture", "connector.class", "io.debezium.connector.postgresql.PostgresConnector", "plugin.name", "pgoutput",
            "offset.storage", "org.apache.kafka.connect.storage.MemoryOffsetBackingStore", "poll.interval.ms", "20", "record.processing.threads", "1"));
        for (int at = 2; at < arguments.length; at++) {
            String[] setting = arguments[at].split("=", 2);
            settings.put(setting[0], setting[1]);
        }
        capture.hasSuffixes = !"false".equals(settings.get("capture.suffixes"));
        new Thread(DebeziumEngine.create(ChangeEventFormat.of(Connect.class)).using(settings).notifying(event -> capture.send(event.record()))
            .using((succeeded, message, error) -> fail(message, error)).build()).start();
        System.in.readAllBytes();
        Runtime.getRuntime().halt(0);
    }

    private static void fail(String message, Throwable error) {
        System.err.println("Capture: " + message + ": " + error);
        Runtime.getRuntime().halt(1);
    }

    private void send(SourceRecord event) {
        if (event.topic().endsWith(".marks")) {
            producer.flush();
            System.out.println(((Struct) event.key()).get("id"));
            return;
        }
        String topic = event.topic();
        send(hasSuffixes ? topic + ".json" : topic, json.fromConnectData(topic, event.keySchema(), event.key()), json.fromConnectData(topic, event.valueSchema(), event.value()));
        if (hasSuffixes) {
            send(topic + ".avro", framed(event.keySchema(), event.key()), framed(event.valueSchema(), event.value()));
        }
    }

    private void send(String topic, byte[] key, byte[] value) {
        producer.send(new ProducerRecord<>(topic, key, value), (written, error) -> {
            if (error != null) {
                fail("cannot write to " + topic, error);
            }
        });
    }

    /** Avro behind a zero byte and the id of its schema. A new schema goes into the folder, in a file that is named after the id. */
    private byte[] framed(org.apache.kafka.connect.data.Schema connect, Object value) {
        if (value == null) {
            return null;
        }
        try {
            Schema schema = avro.fromConnectSchema(connect);
            if (ids.putIfAbsent(schema, ids.size() + 1) == null) {
                Files.writeString(schemas.resolve(ids.get(schema).toString()), schema.toString());
            }
            var bytes = new ByteArrayOutputStream();
            bytes.write(ByteBuffer.allocate(5).putInt(1, ids.get(schema)).array());
            new GenericDatumWriter<>(schema).write(avro.fromConnectData(connect, value), EncoderFactory.get().directBinaryEncoder(bytes, null));
            return bytes.toByteArray();
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
