package weir.flink.table;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.apache.flink.api.common.serialization.SerializationSchema;
import org.apache.flink.table.api.DataTypes;
import org.apache.flink.table.connector.ChangelogMode;
import org.apache.flink.table.connector.Projection;
import org.apache.flink.table.connector.sink.DynamicTableSink;
import org.apache.flink.table.connector.sink.SinkV2Provider;
import org.apache.flink.table.connector.sink.abilities.SupportsWritingMetadata;
import org.apache.flink.table.data.RowData;
import org.apache.flink.table.factories.DynamicTableFactory;
import org.apache.flink.table.types.DataType;
import org.apache.flink.table.types.logical.LogicalTypeFamily;
import org.apache.flink.types.RowKind;
import org.slf4j.LoggerFactory;
import weir.flink.WeirSink;
import weir.flink.WeirSinkBuilder;
import weir.flink.worker.Yaml;

/** A table whose rows go to a {@link WeirSink}. */
final class WeirTableSink implements DynamicTableSink, SupportsWritingMetadata {
    /** These append rows unless they get a mode, and take bytes as text unless they get a format. */
    private static final Set<String> SQL_PLUGINS = Set.of("postgres", "mysql");

    private final DynamicTableFactory.Context table;
    private final Map<String, String> options;
    private final Format values;
    /** Null without a primary key. */
    private final Format keys;

    private final boolean dropsDeletes;
    /** Null for that of the input. */
    private final Integer parallelism;
    /** Flink appends these columns to each row. */
    private List<String> metadata = List.of();
    /** What the query sends. */
    private ChangelogMode changes = ChangelogMode.insertOnly();

    private boolean knowsChanges;

    WeirTableSink(
            DynamicTableFactory.Context table,
            Map<String, String> options,
            Format values,
            Format keys,
            boolean dropsDeletes,
            Integer parallelism) {
        this.table = table;
        this.options = options;
        this.values = values;
        this.keys = keys;
        this.dropsDeletes = dropsDeletes;
        this.parallelism = parallelism;
    }

    @Override
    public ChangelogMode getChangelogMode(ChangelogMode requested) {
        if (keys == null || !values.isInsertOnly()) {
            return values.encoding.getChangelogMode();
        }
        // The first call has the changes of the query. Flink 2.3 later also asks about all kinds.
        if (!knowsChanges) {
            changes = requested;
            knowsChanges = true;
        }
        // A new value replaces the old one of its key, so UPDATE_BEFORE is not needed.
        return ChangelogMode.newBuilder()
                .addContainedKind(RowKind.INSERT)
                .addContainedKind(RowKind.UPDATE_AFTER)
                .addContainedKind(RowKind.DELETE)
                .build();
    }

    @Override
    public Map<String, DataType> listWritableMetadata() {
        // A compiled plan holds the order of the columns, so it must be the same in every JVM.
        Map<String, DataType> columns = new TreeMap<>();
        columns.put(RowSerializer.KEY, DataTypes.BYTES());
        columns.put(RowSerializer.TIMESTAMP, DataTypes.TIMESTAMP_LTZ(3));
        columns.put(RowSerializer.HEADERS, DataTypes.MAP(DataTypes.STRING(), DataTypes.BYTES()));
        return columns;
    }

    @Override
    public void applyWritableMetadata(List<String> names, DataType consumed) {
        if (keys != null && names.contains(RowSerializer.KEY)) {
            throw WeirTableFactory.wrong(
                    "the table has both a PRIMARY KEY and the metadata column `key`. Remove one of them");
        }
        metadata = List.copyOf(names);
    }

    @Override
    public SinkRuntimeProvider getSinkRuntimeProvider(Context context) {
        DataType row = table.getPhysicalRowDataType();
        int[] key = table.getPrimaryKeyIndexes();
        List<String> keyNames = DataType.getFieldNames(Projection.of(key).project(row));
        // Inserts alone are also right in a table that takes no upsert.
        boolean hasUpdates = !changes.containsOnly(RowKind.INSERT);
        Map<String, String> upsert = upsert(keyNames);
        Map<String, String> all = new TreeMap<>(hasUpdates ? upsert : Map.of());
        all.putAll(options);
        if (hasUpdates) {
            all.putIfAbsent("updates", "true");
        }
        Optional<DataType> marked = withDeleteMark(row, all.getOrDefault("config.deleted", "false"));
        DataType written = marked.orElse(row);
        SerializationSchema<RowData> format = values.encoding.createRuntimeEncoder(context, written);
        RowSerializer serializer = new RowSerializer(
                marked.isPresent() ? new DeleteMarker(format) : format,
                DataType.getFieldCount(row),
                keys == null
                        ? null
                        : keys.encoding.createRuntimeEncoder(
                                context, Projection.of(key).project(row)),
                key,
                metadata,
                deletes(marked.isPresent()));
        WeirSinkBuilder<RowData> sink = WeirSink.<RowData>builder().format(values.inContract());
        if (values.inContract().equals("csv")) {
            sink.columns(DataType.getFieldNames(written).toArray(new String[0]));
        }
        if (SQL_PLUGINS.contains(options.getOrDefault("plugin", "")) && hasBytes(row)) {
            // Flink's formats write bytes in base64.
            sink.option("config.binary", "base64");
        }
        if (values.hasPlainFields()
                && Collections.disjoint(all.keySet(), Set.of("steps", "yaml", "types", "columns"))) {
            all.put(
                    "types",
                    Columns.declare(written, keyNames, values.inContract().equals("json"), all));
        }
        return SinkV2Provider.of(
                sink.options(all)
                        .preferring(hasUpdates ? Map.of() : upsert)
                        .resources(table.getClassLoader())
                        .serializer(serializer)
                        .build(),
                parallelism);
    }

    /** The options with which a plugin writes by the primary key. A written mode stays. */
    private Map<String, String> upsert(List<String> key) {
        if (keys == null
                || !values.isInsertOnly()
                || !SQL_PLUGINS.contains(options.getOrDefault("plugin", ""))
                || options.getOrDefault("yaml", "").contains("mode")) {
            return Map.of();
        }
        if (options.containsKey("config.mode")) {
            if (!changes.containsOnly(RowKind.INSERT)
                    && !options.get("config.mode").equals("upsert")) {
                LoggerFactory.getLogger(WeirTableSink.class)
                        .warn(
                                "The query updates rows of {}, but its `config.mode` only appends. Remove that option",
                                table.getObjectIdentifier());
            }
            return Map.of();
        }
        Map<String, String> upsert = new TreeMap<>(Map.of("config.mode", "upsert"));
        // With other names for the columns, the target's own primary key applies.
        if (options.keySet().stream().noneMatch(option -> option.startsWith("config.columns"))) {
            upsert.put("config.key", Yaml.list(key));
        }
        if (!changes.containsOnly(RowKind.INSERT) && !dropsDeletes) {
            upsert.put("config.deleted", "__weir_deleted");
        }
        return Collections.unmodifiableMap(upsert);
    }

    /** The row with the field that {@code config.deleted} names. Empty if there is none to add. */
    private Optional<DataType> withDeleteMark(DataType row, String mark) {
        if (mark.equals("false")
                || !values.isInsertOnly()
                || DataType.getFieldNames(row).contains(mark)) {
            return Optional.empty();
        }
        List<DataTypes.Field> fields = new ArrayList<>(DataType.getFields(row));
        fields.add(DataTypes.FIELD(mark, DataTypes.BOOLEAN()));
        return Optional.of(DataTypes.ROW(fields));
    }

    private RowSerializer.Deletes deletes(boolean isMarked) {
        if (dropsDeletes) {
            return RowSerializer.Deletes.DROP;
        }
        return values.isInsertOnly() && !isMarked ? RowSerializer.Deletes.NULL_VALUE : RowSerializer.Deletes.BY_FORMAT;
    }

    private static boolean hasBytes(DataType type) {
        return type.getLogicalType().is(LogicalTypeFamily.BINARY_STRING)
                || type.getChildren().stream().anyMatch(WeirTableSink::hasBytes);
    }

    @Override
    public DynamicTableSink copy() {
        WeirTableSink copy = new WeirTableSink(table, options, values, keys, dropsDeletes, parallelism);
        copy.metadata = metadata;
        copy.changes = changes;
        copy.knowsChanges = knowsChanges;
        return copy;
    }

    @Override
    public String asSummaryString() {
        return "Weir";
    }
}
