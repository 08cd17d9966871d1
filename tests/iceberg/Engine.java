import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.Executors;
import org.apache.iceberg.DataFile;
import org.apache.iceberg.ManifestFile;
import org.apache.iceberg.PartitionKey;
import org.apache.iceberg.RewriteFiles;
import org.apache.iceberg.Table;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.data.GenericRecord;
import org.apache.iceberg.data.IcebergGenerics;
import org.apache.iceberg.data.InternalRecordWrapper;
import org.apache.iceberg.data.Record;
import org.apache.iceberg.data.parquet.GenericParquetReaders;
import org.apache.iceberg.data.parquet.GenericParquetWriter;
import org.apache.iceberg.deletes.EqualityDeleteWriter;
import org.apache.iceberg.deletes.PositionDelete;
import org.apache.iceberg.deletes.PositionDeleteWriter;
import org.apache.iceberg.expressions.Expressions;
import org.apache.iceberg.io.CloseableIterable;
import org.apache.iceberg.io.DataWriter;
import org.apache.iceberg.io.OutputFile;
import org.apache.iceberg.io.SupportsPrefixOperations;
import org.apache.iceberg.parquet.Parquet;
import org.apache.iceberg.rest.RESTCatalog;
import org.apache.iceberg.types.Types;

/**
 * Does with Iceberg's own library what Spark would. It prints its URL, and serves {@code GET /TABLE/ORDER/ARGUMENT...} until
 * stdin closes. Arguments: CATALOG_URL STORE_URL.
 */
final class Engine {
    public static void main(String[] args) throws Exception {
        RESTCatalog catalog = Catalog.client(args[0], args[1]);
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/", exchange -> answer(catalog, exchange));
        server.setExecutor(Executors.newCachedThreadPool());
        server.start();
        System.out.println("http://127.0.0.1:" + server.getAddress().getPort());
        System.in.transferTo(OutputStream.nullOutputStream());
        System.exit(0);
    }

    private static void answer(RESTCatalog catalog, HttpExchange exchange) throws IOException {
        List<String> words = List.of(exchange.getRequestURI().getPath().split("/"));
        StringBuilder text = new StringBuilder();
        int status = 200;
        try {
            TableIdentifier name = TableIdentifier.parse(words.get(1));
            if (!words.get(2).equals("rows") || catalog.tableExists(name)) {
                obey(catalog.loadTable(name), words.get(2), words.subList(3, words.size())).forEach(line -> text.append(line).append('\n'));
            }
        } catch (IOException | RuntimeException error) {
            status = 500;
            text.append(error).append(List.of(error.getStackTrace()));
        }
        try (exchange) {
            exchange.sendResponseHeaders(status, 0);
            exchange.getResponseBody().write(text.toString().getBytes(UTF_8));
        }
    }

    private static Iterable<String> obey(Table table, String order, List<String> args) throws IOException {
        switch (order) {
            case "rows" -> {
                return Scans.lines(table);
            }
            case "filters" -> {
                return Scans.wrongFilters(table, Integer.parseInt(args.get(0)));
            }
            case "orphans" -> {
                return orphans(table);
            }
            case "manifests" -> {
                return table.currentSnapshot().dataManifests(table.io()).stream().map(ManifestFile::path).toList();
            }
            case "entries" -> {
                return entries(table);
            }
            case "drop" -> table.newDelete().deleteFromRowFilter(Expressions.equal("id", Long.parseLong(args.get(0)))).commit();
            case "append" -> table.newAppend().appendFile(write(table, List.of(withId(table, args.get(0)))).get(0)).commit();
            case "delete" -> delete(table, withId(table, args.get(0)));
            case "delete-position" -> deletePosition(table, Long.parseLong(args.get(0)));
            case "compact" -> compact(table);
            case "rewrite-manifests" -> table.rewriteManifests().clusterBy(file -> 0).commit();
            case "expire" -> table.expireSnapshots().expireOlderThan(Long.MAX_VALUE).cleanExpiredMetadata(true).commit();
            case "roll-back" -> table.manageSnapshots().rollbackTo(table.currentSnapshot().parentId()).commit();
            case "branch" -> table.newAppend().toBranch("other").commit();
            case "retain" -> table.manageSnapshots().setMinSnapshotsToKeep("main", Integer.parseInt(args.get(0))).commit();
            case "rename" -> table.updateSchema().renameColumn(args.get(0), args.get(1)).commit();
            case "add" -> table.updateSchema().addColumn(args.get(0), Types.StringType.get()).commit();
            case "bucket" -> table.updateSpec().addField(Expressions.bucket(args.get(0), 4)).commit();
            case "set" -> table.updateProperties().set(args.get(0), args.get(1)).commit();
            case "unset" -> table.updateProperties().remove(args.get(0)).commit();
            default -> throw new IllegalArgumentException(order);
        }
        return List.of();
    }

    /** What the manifests say about each live file, with all that it inherits. */
    private static Iterable<String> entries(Table table) throws IOException {
        TreeSet<String> lines = new TreeSet<>();
        try (var tasks = table.newScan().includeColumnStats().planFiles()) {
            for (var task : tasks) {
                DataFile file = task.file();
                lines.add(file.specId() + " " + file.dataSequenceNumber() + " " + file.fileSequenceNumber() + " " + file.firstRowId() + " " + file);
            }
        }
        return lines;
    }

    /** The data files that the current snapshot lacks. */
    private static Iterable<String> orphans(Table table) throws IOException {
        TreeSet<String> files = new TreeSet<>();
        ((SupportsPrefixOperations) table.io()).listPrefix(table.location() + "/data/").forEach(file -> files.add(file.location()));
        try (var tasks = table.newScan().planFiles()) {
            tasks.forEach(task -> files.remove(task.file().location()));
        }
        return files;
    }

    private static void compact(Table table) throws IOException {
        RewriteFiles rewrite = table.newRewrite().validateFromSnapshot(table.currentSnapshot().snapshotId());
        try (var tasks = table.newScan().planFiles();
                var rows = IcebergGenerics.read(table).build()) {
            tasks.forEach(task -> rewrite.deleteFile(task.file()));
            write(table, rows).forEach(rewrite::addFile);
        }
        rewrite.commit();
    }

    private static void delete(Table table, Record row) throws IOException {
        EqualityDeleteWriter<Record> writer = Parquet.writeDeletes(newFile(table))
                .forTable(table)
                .equalityFieldIds(table.schema().findField("id").fieldId())
                .createWriterFunc(GenericParquetWriter::create)
                .buildEqualityWriter();
        try (writer) {
            writer.write(row);
        }
        table.newRowDelta().addDeletes(writer.toDeleteFile()).commit();
    }

    /** Unlike a delete by equality, all three readers know this kind. */
    private static void deletePosition(Table table, Long id) throws IOException {
        PositionDeleteWriter<Record> writer = Parquet.writeDeletes(newFile(table)).withSpec(table.spec()).buildPositionWriter();
        try (writer;
                var tasks = table.newScan().filter(Expressions.equal("id", id)).planFiles()) {
            for (var task : tasks) {
                try (CloseableIterable<Record> rows = Parquet.read(table.io().newInputFile(task.file()))
                        .project(table.schema())
                        .createReaderFunc(stored -> GenericParquetReaders.buildReader(table.schema(), stored))
                        .build()) {
                    long position = 0;
                    for (Record row : rows) {
                        if (id.equals(row.getField("id"))) {
                            writer.write(PositionDelete.<Record>create().set(task.file().location(), position));
                        }
                        position++;
                    }
                }
            }
        }
        table.newRowDelta().addDeletes(writer.toDeleteFile()).commit();
    }

    private static Record withId(Table table, String id) {
        return GenericRecord.create(table.schema()).copy("id", Long.parseLong(id));
    }

    private static List<DataFile> write(Table table, Iterable<Record> rows) throws IOException {
        Map<PartitionKey, List<Record>> partitions = new HashMap<>();
        PartitionKey key = new PartitionKey(table.spec(), table.schema());
        InternalRecordWrapper values = new InternalRecordWrapper(table.schema().asStruct());
        for (Record row : rows) {
            key.partition(values.wrap(row));
            partitions.computeIfAbsent(key.copy(), unused -> new ArrayList<>()).add(row);
        }
        List<DataFile> files = new ArrayList<>();
        for (var partition : partitions.entrySet()) {
            DataWriter<Record> writer = Parquet.writeData(newFile(table))
                    .forTable(table)
                    .withPartition(partition.getKey())
                    .createWriterFunc(GenericParquetWriter::create)
                    .build();
            try (writer) {
                writer.write(partition.getValue());
            }
            files.add(writer.toDataFile());
        }
        return files;
    }

    private static OutputFile newFile(Table table) {
        return table.io().newOutputFile(table.locationProvider().newDataLocation(UUID.randomUUID() + ".parquet"));
    }
}
