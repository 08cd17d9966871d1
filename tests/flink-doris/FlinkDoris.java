import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Properties;
import org.apache.doris.flink.cfg.DorisExecutionOptions;
import org.apache.doris.flink.cfg.DorisOptions;
import org.apache.doris.flink.cfg.DorisReadOptions;
import org.apache.doris.flink.sink.DorisSink;
import org.apache.doris.flink.sink.writer.serializer.SimpleStringSerializer;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.RestOptions;
import org.apache.flink.configuration.RestartStrategyOptions;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.table.api.bridge.java.StreamTableEnvironment;

/**
 * Copies a Kafka topic to a Doris table with two-phase commit. All jobs run in this JVM, so the later ones are warm.
 *
 * <p>Argument: BROKERS. Each line of stdin describes a job, with tabs between its parts. The job TOPIC FRONT-END
 * DATABASE.TABLE passes JSON on without parsing it. If FORMAT and COLUMNS follow, Flink SQL applies change events. The
 * response is the job's CPU time in seconds, without the time for planning it.
 */
public final class FlinkDoris {
    private static final long CHECKPOINT_INTERVAL_MS = 10_000;

    private FlinkDoris() {}

    public static void main(String[] arguments) throws Exception {
        Configuration config = new Configuration();
        config.set(RestOptions.BIND_ADDRESS, "127.0.0.1");
        config.set(RestOptions.BIND_PORT, "0");
        config.set(RestartStrategyOptions.RESTART_STRATEGY, "disable");
        var builder = new MiniClusterConfiguration.Builder().setConfiguration(config);
        MiniCluster cluster = new MiniCluster(builder.setCommonBindAddress("127.0.0.1").build());
        cluster.start();
        System.out.println("ready");
        var orders = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String order = orders.readLine(); order != null; order = orders.readLine()) {
            String[] words = order.split("\t");
            var job = StreamExecutionEnvironment.getExecutionEnvironment(config);
            job.setParallelism(1).enableCheckpointing(CHECKPOINT_INTERVAL_MS);
            job.getConfig().enableObjectReuse();
            if (words.length > 3) {
                addSqlJob(job, arguments[0], words);
            } else {
                job.fromSource(source(arguments[0], words[0]), WatermarkStrategy.noWatermarks(), "topic")
                        .sinkTo(sink(words[1], words[2]));
            }
            var graph = job.getStreamGraph().getJobGraph();
            Duration before = cpuTime();
            cluster.executeJobBlocking(graph);
            System.out.println(cpuTime().minus(before).toMillis() / 1000.0);
        }
        cluster.close();
        System.exit(0);
    }

    private static void addSqlJob(StreamExecutionEnvironment job, String brokers, String[] words) {
        var tables = StreamTableEnvironment.create(job);
        tables.executeSql(
                """
                CREATE TABLE changes (%s) WITH (
                  'connector' = 'kafka', 'properties.bootstrap.servers' = '%s', 'topic' = '%s', 'format' = %s,
                  'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset')
                """
                        .formatted(words[4], brokers, words[0], words[3]));
        tables.executeSql(
                """
                CREATE TABLE replica (%s) WITH (
                  'connector' = 'doris', 'fenodes' = '%s', 'table.identifier' = '%s', 'sink.label-prefix' = '%s',
                  'username' = 'root', 'password' = '', 'sink.enable-2pc' = 'true', 'sink.enable-delete' = 'true',
                  'sink.properties.format' = 'json', 'sink.properties.read_json_by_line' = 'true')
                """
                        .formatted(words[4], words[1], words[2], words[2].replace('.', '_')));
        tables.createStatementSet()
                .addInsertSql("INSERT INTO replica SELECT * FROM changes")
                .attachAsDataStream();
    }

    private static KafkaSource<String> source(String brokers, String topic) {
        return KafkaSource.<String>builder()
                .setBootstrapServers(brokers)
                .setTopics(topic)
                .setStartingOffsets(OffsetsInitializer.earliest())
                .setBounded(OffsetsInitializer.latest())
                .setValueOnlyDeserializer(new SimpleStringSchema())
                .build();
    }

    private static DorisSink<String> sink(String frontEnd, String table) {
        Properties headers = new Properties();
        headers.setProperty("format", "json");
        headers.setProperty("read_json_by_line", "true");
        var target = DorisOptions.builder().setFenodes(frontEnd).setTableIdentifier(table);
        var execution = DorisExecutionOptions.builder().setStreamLoadProp(headers);
        execution.setLabelPrefix(table.replace('.', '_')).setDeletable(false).enable2PC();
        return DorisSink.<String>builder()
                .setDorisOptions(target.setUsername("root").setPassword("").build())
                .setDorisReadOptions(DorisReadOptions.builder().build())
                .setDorisExecutionOptions(execution.build())
                .setSerializer(new SimpleStringSerializer())
                .build();
    }

    private static Duration cpuTime() {
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow();
    }
}
