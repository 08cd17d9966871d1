package weir.flink.worker;

import static java.nio.ByteOrder.LITTLE_ENDIAN;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.util.Arrays;

/** A growing piece of a frame. */
final class Buffer {
    private static final VarHandle INTS = MethodHandles.byteArrayViewVarHandle(int[].class, LITTLE_ENDIAN);
    private static final VarHandle LONGS = MethodHandles.byteArrayViewVarHandle(long[].class, LITTLE_ENDIAN);
    /** An array that one long record has grown beyond this is not kept. */
    private static final int MOST_KEPT = 8 << 20;

    private static final int FIRST_SIZE = 256;

    private byte[] bytes = new byte[FIRST_SIZE];
    private int size;

    Buffer u8(int value) {
        int at = grow(1);
        bytes[at] = (byte) value;
        return this;
    }

    Buffer bool(boolean value) {
        return u8(value ? 1 : 0);
    }

    Buffer u32(int value) {
        int at = grow(Integer.BYTES);
        INTS.set(bytes, at, value);
        return this;
    }

    Buffer u64(long value) {
        int at = grow(Long.BYTES);
        LONGS.set(bytes, at, value);
        return this;
    }

    /** Appends the bytes without their length. */
    Buffer raw(byte[] value) {
        int at = grow(value.length);
        System.arraycopy(value, 0, bytes, at, value.length);
        return this;
    }

    Buffer bytes(byte[] value) {
        return u32(value.length).raw(value);
    }

    /** Like {@link #bytes}, for the next {@code most} bytes of a stream, or for all that it has left. */
    Buffer bytesOf(InputStream in, int most) throws IOException {
        int at = grow(Integer.BYTES + most);
        int count = in.readNBytes(bytes, at + Integer.BYTES, most);
        INTS.set(bytes, at, count);
        size -= most - count;
        return this;
    }

    Buffer text(String value) {
        return bytes(value.getBytes(UTF_8));
    }

    int size() {
        return size;
    }

    void clear() {
        size = 0;
        if (bytes.length > MOST_KEPT) {
            bytes = new byte[FIRST_SIZE];
        }
    }

    void writeTo(OutputStream out) throws IOException {
        out.write(bytes, 0, size);
    }

    /** Returns the place of the new bytes. It may replace the array. */
    private int grow(int more) {
        int at = size;
        size += more;
        if (size > bytes.length) {
            bytes = Arrays.copyOf(bytes, Math.max(size, 2 * bytes.length));
        }
        return at;
    }
}
