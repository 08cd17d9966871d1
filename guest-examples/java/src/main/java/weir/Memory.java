package weir;

import static java.nio.charset.StandardCharsets.UTF_8;

import org.teavm.backend.wasm.WasmHeap;
import org.teavm.interop.Address;
import org.teavm.interop.Export;
import org.teavm.runtime.Mutator;

/**
 * The memory through which the plugin and Weir pass values.
 *
 * <p>TeaVM's garbage collector moves objects, so this memory cannot be a Java array. It lies after the Java heap, and
 * the heap gets a fixed size so that it never grows into it.
 */
final class Memory {
    /** The space for the host's adapter for WASI preview 1, which never frees its memory. */
    private static final int ADAPTER_BYTES = 256 << 10;

    private static int adapterNext;
    private static int start;
    private static int next;
    private static int end;

    private Memory() {}

    /**
     * Works around a bug in TeaVM 0.13.1, whose garbage collector frees the object in one static field while it is in
     * use. The compiler writes the number of static fields as 8 bytes before their table. The collector skips only 4
     * bytes, so it misses the table's last entry. Call this once, before the first collection.
     */
    static void fixGarbageCollector() {
        Address count = Mutator.getStaticGCRoots();
        count.putInt(count.getInt() + 1);
    }

    private static void initialise() {
        if (start == 0) {
            int bytes = WasmHeap.maxHeapSize - WasmHeap.heapSize;
            WasmHeap.maxHeapSize = WasmHeap.heapSize;
            WasmHeap.growMemory(bytes / WasmHeap.PAGE_SIZE);
            adapterNext = WasmHeap.memoryLimit.toInt();
            end = adapterNext + bytes;
            start = adapterNext + ADAPTER_BYTES;
            next = start;
        }
    }

    @Export(name = "cabi_realloc_adapter")
    static int allocateForAdapter(int oldAddress, int oldSize, int alignment, int size) {
        initialise();
        int address = adapterNext;
        adapterNext = after(address, size, start);
        return address;
    }

    @Export(name = "cabi_realloc")
    static int allocateForHost(int oldAddress, int oldSize, int alignment, int size) {
        return allocate(size);
    }

    /** Allocates memory that stays valid until {@link #freeAll}. */
    static int allocate(int size) {
        initialise();
        int address = next;
        next = after(address, size, end);
        return address;
    }

    /** Returns the first aligned address after a block. */
    private static int after(int address, int size, int limit) {
        if (size > limit - address) {
            throw new OutOfMemoryError("the values do not fit; raise maxHeapSize in pom.xml");
        }
        return (address + size + 15) & -16;
    }

    static int allocateZeroed(int size) {
        int address = allocate(size);
        for (int offset = 0; offset < size; offset++) {
            putByte(address + offset, 0);
        }
        return address;
    }

    static void freeAll() {
        next = start;
    }

    /** Frees the block at this address, and all blocks that were allocated after it. */
    static void freeFrom(int address) {
        next = address;
    }

    static int getByte(int address) {
        return Address.fromInt(address).getByte() & 0xff;
    }

    static int getInt(int address) {
        return Address.fromInt(address).getInt();
    }

    static long getLong(int address) {
        return Address.fromInt(address).getLong();
    }

    /** Reads a string whose address and size are stored at {@code field}. */
    static String getString(int field) {
        return string(getInt(field), getInt(field + 4));
    }

    static String string(int address, int size) {
        return new String(bytes(address, size), UTF_8);
    }

    static byte[] bytes(int address, int size) {
        byte[] bytes = new byte[size];
        Address.moveMemoryBlock(Address.fromInt(address), Address.ofData(bytes), size);
        return bytes;
    }

    static void putByte(int address, int value) {
        Address.fromInt(address).putByte((byte) value);
    }

    static void putInt(int address, int value) {
        Address.fromInt(address).putInt(value);
    }

    /** Allocates a list, and stores its address and length at {@code field}. Returns the address of its first item. */
    static int putList(int field, int count, int itemBytes) {
        int items = allocateZeroed(count * itemBytes);
        putInt(field, items);
        putInt(field + 4, count);
        return items;
    }

    static void putString(int field, String value) {
        putBytes(field, value.getBytes(UTF_8));
    }

    static void putBytes(int field, byte[] value) {
        putInt(field, copy(value, 0, value.length));
        putInt(field + 4, value.length);
    }

    /** Copies a range of an array into a new block, and returns the block's address. */
    static int copy(byte[] bytes, int offset, int size) {
        int address = allocate(size);
        Address.moveMemoryBlock(Address.ofData(bytes).add(offset), Address.fromInt(address), size);
        return address;
    }

    /** Copies a string into a new block, as the argument of an imported function. */
    static Text text(String value) {
        byte[] bytes = value.getBytes(UTF_8);
        return new Text(copy(bytes, 0, bytes.length), bytes.length);
    }

    /** A string in this memory, in UTF-8. */
    record Text(int address, int size) {}
}
