import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.connect.cli.ConnectStandalone;
import org.apache.kafka.connect.runtime.Herder;
import org.apache.kafka.connect.runtime.rest.entities.ConnectorInfo;
import org.apache.kafka.connect.runtime.rest.entities.ConnectorStateInfo;
import org.apache.kafka.connect.util.FutureCallback;

/**
 * Inserts the JSON records of a Kafka topic into a PostgreSQL table, with Debezium's JDBC sink in a standalone worker of
 * Kafka Connect. That sink delivers at least once. All jobs run in this JVM, so the later ones are warm.
 *
 * <p>Arguments: BROKERS FOLDER. Each line of stdin is TOPIC RECORDS JDBC-URL USER PASSWORD TABLE SCHEMA, with Kafka
 * Connect's JSON schema of the records. The response is the job's CPU time in seconds.
 */
public final class JdbcSink {
    private static final String JSON = "org.apache.kafka.connect.json.JsonConverter";
    private static final long POLL_MS = 200;

    private JdbcSink() {}

    public static void main(String[] arguments) throws Exception {
        Herder herder = new ConnectStandalone().startConnect(worker(arguments[0], arguments[1])).herder();
        System.out.println("ready");
        var orders = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        int status = 0;
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", arguments[0]))) {
            for (String order = orders.readLine(); order != null; order = orders.readLine()) {
                String[] words = order.split(" ", 7);
                Duration before = cpuTime();
                run(herder, admin, connector(words), Long.parseLong(words[1]));
                System.out.println(cpuTime().minus(before).toMillis() / 1000.0);
            }
        } catch (Exception e) {
            e.printStackTrace();
            status = 1;
        }
        // The worker's threads would keep the JVM alive.
        System.exit(status);
    }

    private static Map<String, String> worker(String brokers, String folder) {
        Map<String, String> config = new HashMap<>();
        config.put("bootstrap.servers", brokers);
        config.put("listeners", "http://127.0.0.1:0");
        config.put("key.converter", JSON);
        config.put("value.converter", JSON);
        config.put("offset.storage.file.filename", folder + "/offsets");
        config.put("offset.flush.interval.ms", "1000");
        config.put("plugin.discovery", "service_load");
        return config;
    }

    private static Map<String, String> connector(String[] words) {
        Map<String, String> config = new HashMap<>();
        config.put("name", "job-" + System.nanoTime());
        config.put("connector.class", "io.debezium.connector.jdbc.JdbcSinkConnector");
        config.put("topics", words[0]);
        // The server converts the text of a timestamp, as it does for Weir.
        config.put("connection.url", words[2] + "?stringtype=unspecified&reWriteBatchedInserts=true");
        config.put("connection.username", words[3]);
        config.put("connection.password", words[4]);
        config.put("collection.name.format", words[5]);
        config.put("value.converter", JSON);
        config.put("value.converter.schema.content", words[6]);
        return config;
    }

    /** Runs a connector until it has committed the offset after the last record. */
    private static void run(Herder herder, Admin admin, Map<String, String> config, long records) throws Exception {
        String name = config.get("name");
        FutureCallback<Herder.Created<ConnectorInfo>> created = new FutureCallback<>();
        herder.putConnectorConfig(name, config, false, created);
        created.get();
        while (committed(admin, "connect-" + name) < records) {
            for (ConnectorStateInfo.TaskState task : herder.connectorStatus(name).tasks()) {
                if (task.trace() != null) {
                    throw new IllegalStateException(task.trace());
                }
            }
            Thread.sleep(POLL_MS);
        }
        FutureCallback<Herder.Created<ConnectorInfo>> deleted = new FutureCallback<>();
        herder.deleteConnectorConfig(name, deleted);
        deleted.get();
    }

    private static long committed(Admin admin, String group) throws Exception {
        var offsets = admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get();
        return offsets.values().stream().mapToLong(OffsetAndMetadata::offset).sum();
    }

    private static Duration cpuTime() {
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow();
    }
}
