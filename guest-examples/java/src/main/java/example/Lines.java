package example;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import weir.Sink.Rejection;

/** The records of a batch as text, with one record on each line. */
final class Lines {
    private final List<byte[]> accepted = new ArrayList<>();
    private final List<Rejection> rejections = new ArrayList<>();

    Lines(List<byte[]> values) {
        for (int index = 0; index < values.size(); index++) {
            byte[] value = values.get(index);
            if (value == null || hasLineFeed(value)) {
                rejections.add(new Rejection(index, "the record is null, or contains a line feed"));
            } else {
                accepted.add(value);
            }
        }
    }

    byte[] text() {
        int size = 0;
        for (byte[] value : accepted) {
            size += value.length + 1;
        }
        ByteBuffer text = ByteBuffer.allocate(size);
        for (byte[] value : accepted) {
            text.put(value).put((byte) '\n');
        }
        return text.array();
    }

    /** Returns the records that do not fit on one line, and are missing from the text. */
    List<Rejection> rejections() {
        return rejections;
    }

    private static boolean hasLineFeed(byte[] value) {
        for (byte each : value) {
            if (each == '\n') {
                return true;
            }
        }
        return false;
    }
}
