import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.OffsetDateTime;
import java.time.format.DateTimeFormatter;
import java.time.temporal.Temporal;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.apache.iceberg.Table;
import org.apache.iceberg.data.IcebergGenerics;
import org.apache.iceberg.data.InternalRecordWrapper;
import org.apache.iceberg.data.Record;
import org.apache.iceberg.expressions.Evaluator;
import org.apache.iceberg.expressions.Expression;
import org.apache.iceberg.expressions.Expressions;
import org.apache.iceberg.types.Types;
import org.apache.iceberg.util.ByteBuffers;
import org.apache.iceberg.util.NaNUtil;

/** Reads a table with Iceberg's own library. */
final class Scans {
    private static final ObjectMapper JSON = new ObjectMapper();

    /** Each row as JSON without its null fields. Times are spelled as in the generated orders. */
    static List<String> lines(Table table) throws IOException {
        List<String> lines = new ArrayList<>();
        for (Record row : scan(table, Expressions.alwaysTrue())) {
            lines.add(JSON.writeValueAsString(plain(row)));
        }
        return lines;
    }

    /** Filters each column by some of its values. Returns the filters that find other rows than a full scan has. */
    static List<String> wrongFilters(Table table, int values) throws IOException {
        List<Record> all = scan(table, Expressions.alwaysTrue());
        InternalRecordWrapper inner = new InternalRecordWrapper(table.schema().asStruct());
        List<Expression> filters = new ArrayList<>();
        for (Types.NestedField column : table.schema().columns()) {
            if (column.type().isPrimitiveType()) {
                var accessor = table.schema().accessorForField(column.fieldId());
                filters.add(Expressions.isNull(column.name()));
                all.stream()
                        .map(row -> accessor.get(inner.wrap(row)))
                        .filter(Objects::nonNull)
                        .distinct()
                        .limit(values)
                        .forEach(value -> filters.add(
                                NaNUtil.isNaN(value) ? Expressions.isNaN(column.name()) : Expressions.equal(column.name(), value)));
            }
        }
        List<String> wrong = new ArrayList<>();
        for (Expression filter : filters) {
            Evaluator test = new Evaluator(table.schema().asStruct(), filter);
            if (scan(table, filter).size() != all.stream().filter(row -> test.eval(inner.wrap(row))).count()) {
                wrong.add(filter.toString());
            }
        }
        return wrong;
    }

    private static List<Record> scan(Table table, Expression filter) throws IOException {
        List<Record> found = new ArrayList<>();
        try (var rows = IcebergGenerics.read(table).where(filter).build()) {
            rows.forEach(found::add);
        }
        return found;
    }

    private static Object plain(Object value) {
        Map<Object, Object> object = new LinkedHashMap<>();
        if (value instanceof Record row) {
            row.struct().fields().forEach(field -> object.compute(field.name(), (name, none) -> plain(row.getField(field.name()))));
            return object;
        } else if (value instanceof Map<?, ?> map) {
            map.forEach((key, item) -> object.put(key, plain(item)));
            return object;
        } else if (value instanceof List<?> list) {
            return list.stream().map(Scans::plain).toList();
        } else if (value instanceof OffsetDateTime time) {
            return time.format(DateTimeFormatter.ISO_LOCAL_DATE_TIME).replace('T', ' ');
        } else if (value instanceof ByteBuffer bytes) {
            return ByteBuffers.toByteArray(bytes);
        }
        return value instanceof Temporal ? value.toString() : value;
    }
}
