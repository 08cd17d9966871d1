package weir.flink.worker;

import java.util.concurrent.atomic.AtomicReference;

/**
 * Keeps one large array for reuse. A spool arrives in frames of a megabyte, and the garbage collector needs much time for
 * arrays of that size.
 */
final class SpareArray {
    private static final int LARGE_BYTES = 256 << 10;

    private final AtomicReference<byte[]> kept = new AtomicReference<>();

    /** Returns an array with at least this length. */
    byte[] take(int length) {
        byte[] array = length < LARGE_BYTES ? null : kept.getAndSet(null);
        return array != null && array.length >= length ? array : new byte[length];
    }

    /** The caller must not use the array afterwards. */
    void keep(byte[] array) {
        if (array.length >= LARGE_BYTES) {
            kept.set(array);
        }
    }
}
