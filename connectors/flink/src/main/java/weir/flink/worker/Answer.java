package weir.flink.worker;

import static java.nio.ByteOrder.LITTLE_ENDIAN;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import weir.flink.contract.PluginException;

/** A frame from the worker. Read its fields in order. */
final class Answer {
    private static final int MOST_BYTES = 64 << 20;
    private static final int ANSWER = 128;
    private static final int FILE = 253;
    private static final int BUSY = 254;
    private static final int ERROR = 255;

    private final ByteBuffer fields;
    private final int kind;

    private Answer(ByteBuffer frame) {
        fields = frame;
        kind = u8();
    }

    static Answer read(InputStream in, SpareArray spare) throws IOException {
        int length = fill(new byte[Integer.BYTES], in, Integer.BYTES).getInt();
        if (length < 1 || length > MOST_BYTES) {
            throw new IOException("its output is not a valid frame");
        }
        return new Answer(fill(spare.take(length), in, length));
    }

    private static ByteBuffer fill(byte[] bytes, InputStream in, int length) throws IOException {
        if (in.readNBytes(bytes, 0, length) < length) {
            throw new EOFException();
        }
        return ByteBuffer.wrap(bytes, 0, length).order(LITTLE_ENDIAN);
    }

    /** Lets a later frame use the memory of this one, whose fields must not be read afterwards. */
    void releaseTo(SpareArray spare) {
        spare.keep(fields.array());
    }

    /** Such a frame only shows that the worker is alive. */
    boolean isBusy() {
        return kind == BUSY;
    }

    /** Such a frame asks for an operation on the job's shared storage. */
    boolean isFileOperation() {
        return kind == FILE;
    }

    boolean hasMore() {
        return fields.hasRemaining();
    }

    boolean fits(Request request) {
        return kind == ERROR || kind == request.kind + ANSWER;
    }

    Answer orThrow() throws PluginException {
        if (kind == ERROR) {
            throw new PluginException(text(), text(), bool(), u32(), text())
                    .awaiting(hasMore() ? text() : "")
                    .afterProgress(hasMore() && bool());
        }
        return this;
    }

    int u8() {
        return Byte.toUnsignedInt(fields.get());
    }

    boolean bool() {
        return u8() != 0;
    }

    long u32() {
        return Integer.toUnsignedLong(fields.getInt());
    }

    long i64() {
        return fields.getLong();
    }

    byte[] bytes() {
        byte[] bytes = new byte[fields.getInt()];
        fields.get(bytes);
        return bytes;
    }

    /** Writes what {@link #bytes} would return, without a copy. */
    void writeBytesTo(OutputStream out) throws IOException {
        int length = fields.getInt();
        out.write(fields.array(), fields.arrayOffset() + fields.position(), length);
        fields.position(fields.position() + length);
    }

    String text() {
        return new String(bytes(), UTF_8);
    }
}
