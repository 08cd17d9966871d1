@file:OptIn(ExperimentalWasmInterop::class)

package weir

private const val TYPES = "wasi:filesystem/types@0.2.12"

/** The cases of `error-code`, in their order. */
private const val ERRORS = "access would-block already bad-descriptor busy deadlock quota exist file-too-large " +
    "illegal-byte-sequence in-progress interrupted invalid io is-directory loop too-many-links message-size " +
    "name-too-long no-device no-entry no-lock insufficient-memory insufficient-space not-directory not-empty " +
    "not-recoverable unsupported no-tty no-such-device overflow not-permitted pipe read-only invalid-seek " +
    "text-file-busy cross-device"
private const val NO_ENTRY = 20
private const val CREATE_NEW = 0b101
private const val WRITE_ACCESS = 0b10

/** Weir limits the bytes that one call may pass. */
private const val WRITE_BYTES = 1 shl 20

/** The size of the largest result, which is that of `stat-at`. */
private const val RESULT_BYTES = 104

/** A granted folder. It calls `wasi:filesystem`. Each failure is a [SinkException] that makes Weir retry. */
class Folder private constructor(private val descriptor: Int) {
    fun exists(name: String): Boolean = wasFound(stat(name), 8, "find $name")

    /** Creates an empty file. Fails if the file exists. */
    fun create(name: String): Unit = withFile(name, CREATE_NEW) {}

    fun append(name: String, bytes: ByteArray) {
        val result = stat(name)
        checkResult(result, 8, "find $name")
        val oldSize = Memory.getLong(result + 24)
        withFile(name, 0) { file ->
            var written = 0
            while (written < bytes.size) {
                val size = minOf(bytes.size - written, WRITE_BYTES)
                Memory.scoped { write(file, Memory.copy(bytes, written, size), size, oldSize + written, result) }
                checkResult(result, 8, "write $name")
                written += Memory.getLong(result + 8).toInt()
            }
        }
    }

    /** Makes a file's content durable. */
    fun sync(name: String): Unit = withFile(name, 0) { file -> sync(file, name) }

    /** Makes the folder's list of files durable. */
    fun sync(): Unit = sync(descriptor, "the folder")

    /** Renames a file atomically. Returns false if it does not exist. */
    fun renameIfExists(name: String, newName: String): Boolean {
        val result = Memory.allocate(RESULT_BYTES)
        val from = Memory.text(name)
        val to = Memory.text(newName)
        renameAt(descriptor, from.address, from.size, descriptor, to.address, to.size, result)
        return wasFound(result, 1, "rename $name")
    }

    /** Deletes a file. Returns false if it does not exist. */
    fun deleteIfExists(name: String): Boolean {
        val result = Memory.allocate(RESULT_BYTES)
        val path = Memory.text(name)
        unlinkFileAt(descriptor, path.address, path.size, result)
        return wasFound(result, 1, "delete $name")
    }

    private fun stat(name: String): Int {
        val result = Memory.allocate(RESULT_BYTES)
        val path = Memory.text(name)
        statAt(descriptor, 0, path.address, path.size, result)
        return result
    }

    private fun sync(fileOrFolder: Int, name: String) {
        val result = Memory.allocate(RESULT_BYTES)
        syncDescriptor(fileOrFolder, result)
        checkResult(result, 1, "sync $name")
    }

    private fun withFile(name: String, openFlags: Int, block: (file: Int) -> Unit) {
        val result = Memory.allocate(RESULT_BYTES)
        val path = Memory.text(name)
        openAt(descriptor, 0, path.address, path.size, openFlags, WRITE_ACCESS, result)
        checkResult(result, 4, "open $name")
        val file = Memory.getInt(result + 4)
        try {
            block(file)
        } finally {
            dropDescriptor(file)
        }
    }

    companion object {
        /** Returns the folder that `grant.folders` provides at this path. */
        fun granted(path: String): Folder {
            val list = Memory.allocate(8)
            getDirectories(list)
            for (index in 0..<Memory.getInt(list + 4)) {
                val item = Memory.getInt(list) + 12 * index
                if (Memory.getString(item + 4) == path) return Folder(Memory.getInt(item))
            }
            throw SinkException(ErrorKind.REFUSED, "the folder $path is not granted; add it to `grant.folders`")
        }
    }
}

/** Like [checkResult], but returns false for a missing file. */
private fun wasFound(result: Int, errorOffset: Int, action: String): Boolean {
    if (Memory.getByte(result) != 0 && Memory.getByte(result + errorOffset) == NO_ENTRY) return false
    checkResult(result, errorOffset, action)
    return true
}

/** Throws the error of a `result`. The error's offset is the alignment of the result's value. */
private fun checkResult(result: Int, errorOffset: Int, action: String) {
    if (Memory.getByte(result) != 0) {
        val error = ERRORS.split(' ')[Memory.getByte(result + errorOffset)]
        throw SinkException(ErrorKind.UNAVAILABLE, "cannot $action: $error")
    }
}

@WasmImport("wasi:filesystem/preopens@0.2.12", "get-directories")
private external fun getDirectories(result: Int)

@WasmImport(TYPES, "[method]descriptor.open-at")
private external fun openAt(folder: Int, pathFlags: Int, path: Int, size: Int, openFlags: Int, access: Int, result: Int)

@WasmImport(TYPES, "[method]descriptor.stat-at")
private external fun statAt(folder: Int, pathFlags: Int, path: Int, size: Int, result: Int)

@WasmImport(TYPES, "[method]descriptor.write")
private external fun write(file: Int, bytes: Int, size: Int, offset: Long, result: Int)

@WasmImport(TYPES, "[method]descriptor.sync")
private external fun syncDescriptor(descriptor: Int, result: Int)

@WasmImport(TYPES, "[method]descriptor.rename-at")
private external fun renameAt(folder: Int, from: Int, fromSize: Int, toFolder: Int, to: Int, toSize: Int, result: Int)

@WasmImport(TYPES, "[method]descriptor.unlink-file-at")
private external fun unlinkFileAt(folder: Int, path: Int, size: Int, result: Int)

@WasmImport(TYPES, "[resource-drop]descriptor")
private external fun dropDescriptor(descriptor: Int)
