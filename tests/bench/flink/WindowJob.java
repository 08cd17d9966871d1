import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.AggregateFunction;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringEncoder;
import org.apache.flink.connector.file.sink.FileSink;
import org.apache.flink.connector.file.src.FileSource;
import org.apache.flink.connector.file.src.reader.TextLineInputFormat;
import org.apache.flink.core.fs.Path;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.core.JsonFactory;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.core.JsonParser;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.sink.filesystem.bucketassigners.BasePathBucketAssigner;
import org.apache.flink.streaming.api.functions.sink.filesystem.rollingpolicies.OnCheckpointRollingPolicy;
import org.apache.flink.streaming.api.functions.windowing.ProcessWindowFunction;
import org.apache.flink.streaming.api.windowing.assigners.TumblingEventTimeWindows;
import org.apache.flink.streaming.api.windowing.windows.TimeWindow;
import org.apache.flink.util.Collector;

/**
 * Count, sum, min and max of JSON orders by minute and product, from a file into the exactly-once file sink.
 *
 * <p>The job avoids the usual waste: it builds no JSON tree, passes on only the fields that it needs, and uses POJOs, so that Flink needs no Kryo.
 *
 * <p>Arguments: INPUT-FILE OUTPUT-FOLDER CHECKPOINT-FOLDER.
 */
public final class WindowJob {
    private WindowJob() {}

    public static void main(String[] arguments) throws Exception {
        FileSource<String> source = FileSource.forRecordStreamFormat(new TextLineInputFormat(), new Path("file://" + arguments[0])).build();
        FileSink<String> sink = FileSink.forRowFormat(new Path("file://" + arguments[1]), new SimpleStringEncoder<String>())
                .withBucketAssigner(new BasePathBucketAssigner<>())
                .withRollingPolicy(OnCheckpointRollingPolicy.build())
                .build();
        StreamExecutionEnvironment environment = Jobs.environment(arguments[2]);
        environment.fromSource(source, WatermarkStrategy.noWatermarks(), "orders")
                .map(new Parse())
                .assignTimestampsAndWatermarks(WatermarkStrategy.<Order>forBoundedOutOfOrderness(Duration.ofSeconds(10))
                        .withTimestampAssigner((order, previous) -> order.created))
                .keyBy(order -> order.product)
                .window(TumblingEventTimeWindows.of(Duration.ofMinutes(1)))
                .aggregate(new Add(), new Print())
                .sinkTo(sink);
        environment.execute("window");
    }

    public static final class Order {
        public String product;
        public long quantity;
        public double price;
        public long created;
    }

    public static final class Sums {
        public long orders;
        public long items;
        public double lowest = Double.POSITIVE_INFINITY;
        public double highest = Double.NEGATIVE_INFINITY;
    }

    private static final class Parse implements MapFunction<String, Order> {
        private static final long serialVersionUID = 1L;
        private static final JsonFactory JSON = new JsonFactory();

        private String lastTime;
        private long lastMillis;

        @Override
        public Order map(String line) throws IOException {
            Order order = new Order();
            try (JsonParser parser = JSON.createParser(line)) {
                parser.nextToken();
                for (String name = parser.nextFieldName(); name != null; name = parser.nextFieldName()) {
                    parser.nextToken();
                    switch (name) {
                        case "product" -> order.product = parser.getText();
                        case "quantity" -> order.quantity = parser.getLongValue();
                        case "price" -> order.price = parser.getDoubleValue();
                        case "created" -> order.created = millis(parser.getText());
                        default -> parser.skipChildren();
                    }
                }
            }
            return order;
        }

        /** Java parses times slowly, and most orders have the time of the order before. */
        private long millis(String time) {
            if (!time.equals(lastTime)) {
                lastMillis = Instant.parse(time).toEpochMilli();
                lastTime = time;
            }
            return lastMillis;
        }
    }

    private static final class Add implements AggregateFunction<Order, Sums, Sums> {
        private static final long serialVersionUID = 1L;

        @Override
        public Sums createAccumulator() {
            return new Sums();
        }

        @Override
        public Sums add(Order order, Sums sums) {
            return include(sums, 1, order.quantity, order.price, order.price);
        }

        @Override
        public Sums merge(Sums sums, Sums more) {
            return include(sums, more.orders, more.items, more.lowest, more.highest);
        }

        @Override
        public Sums getResult(Sums sums) {
            return sums;
        }

        private static Sums include(Sums sums, long orders, long items, double lowest, double highest) {
            sums.orders += orders;
            sums.items += items;
            sums.lowest = Math.min(sums.lowest, lowest);
            sums.highest = Math.max(sums.highest, highest);
            return sums;
        }
    }

    /** Writes the same bytes as Weir. */
    private static final class Print extends ProcessWindowFunction<Sums, String, String, TimeWindow> {
        private static final long serialVersionUID = 1L;

        @Override
        public void process(String product, Context context, Iterable<Sums> results, Collector<String> rows) {
            Sums sums = results.iterator().next();
            rows.collect("{\"window_start\":\"" + Instant.ofEpochMilli(context.window().getStart())
                    + "\",\"window_end\":\"" + Instant.ofEpochMilli(context.window().getEnd())
                    + "\",\"product\":\"" + product + "\",\"orders\":" + sums.orders + ",\"items\":" + sums.items
                    + ",\"lowest\":" + sums.lowest + ",\"highest\":" + sums.highest + "}");
        }
    }
}
