// Exports the sink as `weir:sink/sink@0.3.0`, in the canonical ABI of the component model.
//
// Weir passes up to 16 numbers directly, and more than that through a pointer. Each result is a pointer. The offsets
// follow from the order of the fields in the contract's `types.wit`.
@file:OptIn(ExperimentalWasmInterop::class)

package weir

import example.createSink

private const val SINK = "weir:sink/sink@0.3.0#"

/** The size of the largest `result`, which is that of `open`. */
private const val RESULT_BYTES = 68

private val sink: Sink by lazy { createSink() }

@WasmExport(SINK + "describe")
fun describe(): Int {
    val description = sink.describe()
    val result = Memory.allocateZeroed(60)
    Memory.putString(result, description.name)
    Memory.putString(result + 8, description.version)
    Memory.putString(result + 16, description.summary)
    Memory.putString(result + 24, description.summary) // documentation
    Memory.putString(result + 32, description.configSchema)
    Memory.putInt(result + 40, description.guarantee.ordinal)
    Memory.putList(result + 44, listOf(description.handleFormat), 8, Memory::putString)
    Memory.putList(result + 52, description.needs.entries, 16) { item, (wasiInterface, reason) ->
        Memory.putString(item, wasiInterface)
        Memory.putString(item + 8, reason)
    }
    return result
}

@WasmExport(SINK + "open")
fun open(setup: Int): Int {
    val config = Memory.getString(setup + 40)
    return respond { profile ->
        Memory.putString(profile, sink.open(config)) // target
        Memory.putByte(profile + 8, 1) // ends
        Memory.putByte(profile + 48, 1) // gaps
    }
}

@WasmExport(SINK + "begin")
fun begin(labelAddress: Int, labelSize: Int, epoch: Long, repair: Int): Int {
    val label = Memory.string(labelAddress, labelSize)
    return respond { sink.begin(label) }
}

@WasmExport(SINK + "invoke")
fun invoke(arguments: Int): Int {
    val label = Memory.getString(arguments)
    val values = values(arguments + 8)
    return respond { list ->
        Memory.putList(list, sink.invoke(label, values), 12) { item, rejection ->
            Memory.putInt(item, rejection.index)
            Memory.putString(item + 4, rejection.reason)
        }
    }
}

@WasmExport(SINK + "precommit")
fun precommit(labelAddress: Int, labelSize: Int): Int {
    val label = Memory.string(labelAddress, labelSize)
    return respond { prepared -> Memory.putBytes(prepared, sink.precommit(label)) }
}

@WasmExport(SINK + "commit")
fun commit(labelAddress: Int, labelSize: Int, epoch: Long, handleAddress: Int, handleSize: Int): Int {
    val label = Memory.string(labelAddress, labelSize)
    val handle = Memory.bytes(handleAddress, handleSize)
    return respond { verdict -> Memory.putByte(verdict, sink.commit(label, handle).ordinal) }
}

@WasmExport(SINK + "abort")
fun abort(labelAddress: Int, labelSize: Int, epoch: Long): Int {
    val label = Memory.string(labelAddress, labelSize)
    return respond { sink.abort(label) }
}

/** Copies the values out of a `record-batch`, without the line feeds that frame them. */
private fun values(batch: Int): List<ByteArray?> {
    val lineFeedBytes = Memory.getByte(batch + 20) // framing: 0 is bare, and 1 is line-feed
    val bytes = Memory.getInt(batch + 24)
    val ends = Memory.getInt(batch + 32)
    val values = MutableList<ByteArray?>(Memory.getInt(batch + 16)) { index ->
        val start = if (index == 0) 0 else Memory.getInt(ends + 4 * (index - 1))
        val end = Memory.getInt(ends + 4 * index)
        Memory.bytes(bytes + start, maxOf(end - start - lineFeedBytes, 0))
    }
    val absent = Memory.getInt(batch + 40)
    repeat(Memory.getInt(batch + 44)) { index -> values[Memory.getInt(absent + 4 * index)] = null }
    return values
}

/** Frees the arguments, runs the call, and returns its value or its exception as a `result`. */
private fun respond(call: (valueAddress: Int) -> Unit): Int {
    Memory.freeAll()
    return try {
        Memory.allocateZeroed(RESULT_BYTES).also { result -> call(result + 4) }
    } catch (failure: SinkException) {
        errorResult(failure.kind, failure.message)
    } catch (failure: Exception) {
        errorResult(ErrorKind.BROKEN, failure.toString())
    }
}

private fun errorResult(kind: ErrorKind, message: String): Int {
    val result = Memory.allocateZeroed(RESULT_BYTES)
    Memory.putByte(result, 1)
    Memory.putByte(result + 4, kind.ordinal)
    Memory.putString(result + 8, message)
    return result
}
