package weir.flink.worker;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.List;
import weir.flink.contract.WeirRecord;

/** Consecutive records of one split, in columns. */
final class Batch {
    static final int KEYS = 1;
    static final int TIMESTAMPS = 2;
    static final int HEADERS = 4;
    static final int LINE_FEEDS = 8;
    private static final int VERSION = 16;

    private final int flags;
    private final Column values = new Column();
    private final Column keys = new Column();
    private final Buffer timestamps = new Buffer();
    private final Buffer headerEnds = new Buffer();
    private final Column headerNames = new Column();
    private final Column headerValues = new Column();
    private String split = "";
    private String place = "";
    private long first;
    private long lastVersion;
    private int count;
    private long bytes;

    Batch(int flags) {
        this.flags = flags;
    }

    /** An upper bound of the bytes that the record adds, besides a fixed number for its place in the columns. */
    long sizeOf(WeirRecord record) {
        long size = length(record.value()) + 1L + (has(KEYS) ? length(record.key()) : 0);
        if (has(HEADERS)) {
            for (int i = 0; i < record.headerNames().size(); i++) {
                size += 3L * record.headerNames().get(i).length()
                        + length(record.headerValues().get(i))
                        + 3 * Integer.BYTES;
            }
        }
        return size;
    }

    /** Whether the record follows the last one without a gap. Records without ids always do. */
    boolean continuesWith(WeirRecord record) {
        return split.equals(record.split()) && (split.isEmpty() || record.number() == first + count);
    }

    void add(WeirRecord record, long size) {
        if (count == 0) {
            split = record.split();
            place = record.place();
            first = record.number();
            lastVersion = record.lastVersion();
        }
        count++;
        bytes += size;
        values.add(record.value(), has(LINE_FEEDS));
        if (has(KEYS)) {
            keys.add(record.key(), false);
        }
        if (has(TIMESTAMPS)) {
            timestamps.u64(record.timestamp());
        }
        if (has(HEADERS)) {
            record.headerNames().forEach(name -> headerNames.add(name.getBytes(UTF_8), false));
            record.headerValues().forEach(value -> headerValues.add(value, false));
            headerEnds.u32(headerNames.count());
        }
    }

    int count() {
        return count;
    }

    long bytes() {
        return bytes;
    }

    /** The fields of the frame. They share this batch's buffers, so it must not change until the answer. */
    List<Buffer> fields() {
        List<Buffer> frame = new ArrayList<>();
        frame.add(new Buffer().text(split).text(place).u64(first).u8(lastVersion == 0 ? flags : flags | VERSION));
        values.appendTo(frame);
        if (has(KEYS)) {
            keys.appendTo(frame);
        }
        if (has(TIMESTAMPS)) {
            Column.appendList(frame, timestamps, Long.BYTES);
        }
        if (has(HEADERS)) {
            Column.appendList(frame, headerEnds, Integer.BYTES);
            headerNames.appendTo(frame);
            headerValues.appendTo(frame);
        }
        if (lastVersion != 0) {
            frame.add(new Buffer().u64(lastVersion));
        }
        return frame;
    }

    void clear() {
        count = 0;
        bytes = 0;
        List.of(values, keys, headerNames, headerValues).forEach(Column::clear);
        timestamps.clear();
        headerEnds.clear();
    }

    private boolean has(int flag) {
        return (flags & flag) != 0;
    }

    private static int length(byte[] value) {
        return value == null ? 0 : value.length;
    }
}
