package weir.flink.table;

import org.apache.flink.api.common.serialization.SerializationSchema;
import org.apache.flink.table.data.GenericRowData;
import org.apache.flink.table.data.RowData;
import org.apache.flink.table.data.utils.JoinedRowData;

/** Encodes each row with a further field, which is true for a delete. A sink's key {@code deleted} names it. */
final class DeleteMarker implements SerializationSchema<RowData> {
    private static final long serialVersionUID = 1;

    private final SerializationSchema<RowData> format;

    DeleteMarker(SerializationSchema<RowData> format) {
        this.format = format;
    }

    @Override
    public void open(InitializationContext context) throws Exception {
        format.open(context);
    }

    @Override
    public byte[] serialize(RowData row) {
        return format.serialize(new JoinedRowData(row, GenericRowData.of(RowSerializer.isDelete(row))));
    }
}
