import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.typeinfo.PrimitiveArrayTypeInfo;
import org.apache.flink.api.connector.sink2.Sink;
import org.apache.flink.configuration.ExternalizedCheckpointRetention;
import org.apache.flink.connector.datagen.source.DataGeneratorSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.sink.v2.DiscardingSink;
import weir.flink.WeirSink;

/**
 * The records of {@link FileJob} into a Weir sink, or into Flink's empty sink.
 *
 * <p>Arguments: empty|PLUGIN-FILE RECORDS PARALLELISM WEIR-BINARY CACHE-FOLDER [OPTION=VALUE...] OUTPUT-FOLDER
 * CHECKPOINT-FOLDER.
 */
public final class SinkJob {
    private SinkJob() {}

    public static void main(String[] arguments) throws Exception {
        StreamExecutionEnvironment environment = Jobs.environment(arguments[arguments.length - 1]);
        // A deferred sink needs this for exactly-once delivery.
        environment.getCheckpointConfig().setExternalizedCheckpointRetention(ExternalizedCheckpointRetention.RETAIN_ON_CANCELLATION);
        environment.setParallelism(Integer.parseInt(arguments[2]));
        // The connector adds the line feed.
        FileJob.Records records = new FileJob.Records(FileJob.RECORD_BYTES - 1);
        DataGeneratorSource<byte[]> source =
                new DataGeneratorSource<>(records, Long.parseLong(arguments[1]), PrimitiveArrayTypeInfo.BYTE_PRIMITIVE_ARRAY_TYPE_INFO);
        environment.fromSource(source, WatermarkStrategy.noWatermarks(), "records").sinkTo(sink(arguments));
        environment.execute("sink");
    }

    private static Sink<byte[]> sink(String[] arguments) {
        if (arguments[0].equals("empty")) {
            return new DiscardingSink<>();
        }
        var builder = WeirSink.<byte[]>builder().name("bench").plugin(arguments[0]).format("lines");
        builder.option("binary", arguments[3]).option("cache", arguments[4]);
        int output = arguments.length - 2;
        for (int index = 5; index < output; index++) {
            String[] option = arguments[index].split("=", 2);
            builder.option(option[0], option[1]);
        }
        if (arguments[0].endsWith("/file.wasm")) {
            builder.option("config.directory", "/out").option("config.prefix", "made").option("grant.folders./out", arguments[output]);
        }
        return builder.serializer((bytes, record) -> record.value(bytes)).build();
    }
}
