@file:OptIn(ExperimentalWasmInterop::class, UnsafeWasmMemoryApi::class)

package weir

import kotlin.wasm.unsafe.Pointer
import kotlin.wasm.unsafe.UnsafeWasmMemoryApi
import kotlin.wasm.unsafe.withScopedMemoryAllocator

// The standard library exports `cabi_realloc`. Weir prefers these three exports to it, so it calls only [Memory].
@WasmExport("cabi_export_realloc")
fun allocateForArguments(oldAddress: Int, oldSize: Int, alignment: Int, size: Int): Int = Memory.allocate(size)

@WasmExport("cabi_import_realloc")
fun allocateForResults(oldAddress: Int, oldSize: Int, alignment: Int, size: Int): Int = Memory.allocate(size)

@WasmExport("cabi_realloc_adapter")
fun allocateForAdapter(oldAddress: Int, oldSize: Int, alignment: Int, size: Int): Int = Memory.allocateForever(size)

/** A string in [Memory], in UTF-8. */
internal class Text(val address: Int, val size: Int)

/**
 * The linear memory through which the plugin and Weir pass values.
 *
 * It has its own allocator, because `println` and `Random` throw while memory from the standard library's
 * `componentModelRealloc` is in use.
 */
internal object Memory {
    /** The standard library uses the memory from address 0, for example for the text of a `println`. */
    private const val LIBRARY_BYTES = 8 shl 20

    /** The space for the host's adapter for WASI preview 1, which never frees its memory. */
    private const val ADAPTER_BYTES = 256 shl 10
    private const val START = LIBRARY_BYTES + ADAPTER_BYTES

    private var adapterNext = LIBRARY_BYTES
    private var next = START
    private var capacity = 0

    fun allocateForever(size: Int): Int {
        val address = adapterNext
        adapterNext = reserve(address, size)
        check(adapterNext <= START) { "the adapter needs more than ADAPTER_BYTES" }
        return address
    }

    /** Allocates memory that stays valid until [freeAll]. */
    fun allocate(size: Int): Int {
        val address = next
        next = reserve(address, size)
        return address
    }

    /** Grows the memory so that it holds a block. Returns the first aligned address after the block. */
    @Suppress("ktlint:standard:backing-property-naming") // ktlint takes `val _` for a backing property.
    private fun reserve(address: Int, size: Int): Int {
        val end = (address + size + 15) and -16
        if (end > capacity) {
            // Only the standard library's allocator can grow the memory, which never shrinks again.
            val _ = withScopedMemoryAllocator { allocator -> allocator.allocate(end) }
            capacity = end
        }
        return end
    }

    fun allocateZeroed(size: Int): Int {
        val address = allocate(size)
        repeat(size) { offset -> putByte(address + offset, 0) }
        return address
    }

    fun freeAll() {
        next = START
    }

    /** Runs [block], and then frees what was allocated during it. */
    fun <T> scoped(block: () -> T): T {
        val before = next
        try {
            return block()
        } finally {
            next = before
        }
    }

    fun getByte(address: Int): Int = Pointer(address.toUInt()).loadByte().toUByte().toInt()

    fun getInt(address: Int): Int = Pointer(address.toUInt()).loadInt()

    fun getLong(address: Int): Long = Pointer(address.toUInt()).loadLong()

    /** Reads a string whose address and size are stored at [field]. */
    fun getString(field: Int): String = string(getInt(field), getInt(field + 4))

    fun string(address: Int, size: Int): String = bytes(address, size).decodeToString()

    fun bytes(address: Int, size: Int): ByteArray {
        val bytes = ByteArray(size)
        repeat(size) { offset -> bytes[offset] = Pointer((address + offset).toUInt()).loadByte() }
        return bytes
    }

    fun putByte(address: Int, value: Int): Unit = Pointer(address.toUInt()).storeByte(value.toByte())

    fun putInt(address: Int, value: Int): Unit = Pointer(address.toUInt()).storeInt(value)

    /** Writes a list with [putItem], and stores its address and length at [field]. */
    fun <T> putList(field: Int, items: Collection<T>, itemBytes: Int, putItem: (Int, T) -> Unit) {
        val address = allocateZeroed(items.size * itemBytes)
        items.forEachIndexed { index, item -> putItem(address + index * itemBytes, item) }
        putInt(field, address)
        putInt(field + 4, items.size)
    }

    fun putString(field: Int, value: String): Unit = putBytes(field, value.encodeToByteArray())

    fun putBytes(field: Int, value: ByteArray) {
        putInt(field, copy(value, 0, value.size))
        putInt(field + 4, value.size)
    }

    /** Copies a range of an array into a new block, and returns the block's address. */
    fun copy(bytes: ByteArray, offset: Int, size: Int): Int {
        val address = allocate(size)
        repeat(size) { index -> Pointer((address + index).toUInt()).storeByte(bytes[offset + index]) }
        return address
    }

    /** Copies a string into a new block, as the argument of an imported function. */
    fun text(value: String): Text {
        val bytes = value.encodeToByteArray()
        return Text(copy(bytes, 0, bytes.size), bytes.size)
    }
}
