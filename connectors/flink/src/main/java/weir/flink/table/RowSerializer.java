package weir.flink.table;

import java.util.List;
import java.util.stream.IntStream;
import org.apache.flink.api.common.serialization.SerializationSchema;
import org.apache.flink.table.data.ArrayData;
import org.apache.flink.table.data.MapData;
import org.apache.flink.table.data.RowData;
import org.apache.flink.table.data.utils.ProjectedRowData;
import org.apache.flink.types.RowKind;
import weir.flink.RecordSerializer;
import weir.flink.contract.WeirException;
import weir.flink.contract.WeirRecord;

/** Turns a row into a record. The row has the table's columns, and then its metadata columns. */
final class RowSerializer implements RecordSerializer<RowData> {
    static final String KEY = "key";
    static final String TIMESTAMP = "timestamp";
    static final String HEADERS = "headers";

    private static final long serialVersionUID = 1;

    enum Deletes {
        NULL_VALUE,
        BY_FORMAT,
        DROP
    }

    private final SerializationSchema<RowData> values;
    private final int columns;
    /** Null without a primary key. */
    private final SerializationSchema<RowData> keys;

    private final int[] primaryKey;
    private final Deletes deletes;
    /** The places of the metadata columns, or -1. */
    private final int keyAt;

    private final int timestampAt;
    private final int headersAt;
    private transient ProjectedRowData valueRow;
    private transient ProjectedRowData keyRow;

    RowSerializer(
            SerializationSchema<RowData> values,
            int columns,
            SerializationSchema<RowData> keys,
            int[] primaryKey,
            List<String> metadata,
            Deletes deletes) {
        this.values = values;
        this.columns = columns;
        this.keys = keys;
        this.primaryKey = primaryKey;
        this.deletes = deletes;
        keyAt = place(metadata, KEY, columns);
        timestampAt = place(metadata, TIMESTAMP, columns);
        headersAt = place(metadata, HEADERS, columns);
    }

    private static int place(List<String> metadata, String name, int columns) {
        return metadata.contains(name) ? columns + metadata.indexOf(name) : -1;
    }

    @Override
    public void open(SerializationSchema.InitializationContext context) throws Exception {
        values.open(context);
        valueRow = ProjectedRowData.from(IntStream.range(0, columns).toArray());
        if (keys != null) {
            keys.open(context);
            keyRow = ProjectedRowData.from(primaryKey);
        }
    }

    @Override
    public void serialize(RowData row, WeirRecord record) throws WeirException {
        boolean isDelete = isDelete(row);
        if (isDelete && deletes == Deletes.DROP) {
            record.skip();
            return;
        }
        if (!isDelete || deletes == Deletes.BY_FORMAT) {
            record.value(values.serialize(valueRow.replaceRow(row)));
        }
        if (keys != null) {
            record.key(keys.serialize(keyRow.replaceRow(row)));
        } else if (has(row, keyAt)) {
            record.key(row.getBinary(keyAt));
        }
        if (has(row, timestampAt)) {
            record.timestamp(row.getTimestamp(timestampAt, 3).getMillisecond());
        }
        if (has(row, headersAt)) {
            addHeaders(row.getMap(headersAt), record);
        }
    }

    /** Flink sends UPDATE_BEFORE unasked if no new value may follow: behind a filter, or if the key can change. */
    static boolean isDelete(RowData row) {
        return row.getRowKind() == RowKind.DELETE || row.getRowKind() == RowKind.UPDATE_BEFORE;
    }

    private static boolean has(RowData row, int column) {
        return column >= 0 && !row.isNullAt(column);
    }

    private static void addHeaders(MapData headers, WeirRecord record) throws WeirException {
        ArrayData names = headers.keyArray();
        ArrayData contents = headers.valueArray();
        for (int i = 0; i < headers.size(); i++) {
            if (names.isNullAt(i)) {
                throw new WeirException(
                        "flink-record", "a key in the metadata column `headers` is NULL. Give each header a name");
            }
            record.header(names.getString(i).toString(), contents.isNullAt(i) ? null : contents.getBinary(i));
        }
    }
}
