import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import org.apache.iceberg.AppendFiles;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.connect.IcebergSinkConfig;
import org.apache.iceberg.connect.data.SinkWriter;
import org.apache.iceberg.rest.RESTCatalog;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;

/**
 * The converter and the writer of Kafka Connect's Iceberg sink, without a broker or a coordinator. For each table that stdin
 * names, it appends a file of JSON lines, and prints the CPU-seconds. Arguments: CATALOG_URL STORE_URL FILE.
 */
final class ConnectWriter {
    public static void main(String[] args) throws Exception {
        RESTCatalog catalog = Catalog.client(args[0], args[1]);
        JsonConverter json = new JsonConverter();
        json.configure(Map.of("schemas.enable", "false"), false);
        System.out.println("ready");
        for (Scanner tables = new Scanner(System.in, UTF_8); tables.hasNext(); ) {
            String table = tables.next();
            double before = cpuSeconds();
            var config = new IcebergSinkConfig(Map.of("name", "peer", "iceberg.tables", table, "iceberg.catalog.type", "rest"));
            SinkWriter writer = new SinkWriter(catalog, config);
            try (var lines = Files.lines(Path.of(args[2]))) {
                lines.map(line -> json.toConnectData("orders", line.getBytes(UTF_8)).value())
                        .forEach(value -> writer.save(List.of(new SinkRecord("orders", 0, null, null, null, value, 0))));
            }
            AppendFiles append = catalog.loadTable(TableIdentifier.parse(table)).newAppend();
            writer.completeWrite().writerResults().forEach(result -> result.dataFiles().forEach(append::appendFile));
            append.commit();
            System.out.println(cpuSeconds() - before);
        }
        System.exit(0);
    }

    private static double cpuSeconds() {
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toMillis() / 1000.0;
    }
}
