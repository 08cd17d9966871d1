package weir;

import java.io.IOException;
import org.teavm.interop.Import;

/** A granted folder. It calls {@code wasi:filesystem} directly, because TeaVM's {@code java.io} cannot sync. */
public final class Folder {
    private static final String TYPES = "wasi:filesystem/types@0.2.12";
    /** The cases of {@code error-code}, in their order. */
    private static final String ERRORS = "access would-block already bad-descriptor busy deadlock quota exist"
            + " file-too-large illegal-byte-sequence in-progress interrupted invalid io is-directory loop"
            + " too-many-links message-size name-too-long no-device no-entry no-lock insufficient-memory"
            + " insufficient-space not-directory not-empty not-recoverable unsupported no-tty no-such-device overflow"
            + " not-permitted pipe read-only invalid-seek text-file-busy cross-device";

    private static final int NO_ENTRY = 20;
    private static final int CREATE_NEW = 0b101;
    private static final int WRITE_ACCESS = 0b10;
    /** Weir limits the bytes that one call may pass. */
    private static final int WRITE_BYTES = 1 << 20;
    /** The size of the largest result, which is that of {@code stat-at}. */
    private static final int RESULT_BYTES = 104;

    private final int descriptor;

    private Folder(int descriptor) {
        this.descriptor = descriptor;
    }

    /** Returns the folder that {@code grant.folders} provides at this path. */
    public static Folder granted(String path) {
        int list = Memory.allocate(8);
        getDirectories(list);
        for (int index = 0; index < Memory.getInt(list + 4); index++) {
            int item = Memory.getInt(list) + 12 * index;
            if (Memory.getString(item + 4).equals(path)) {
                return new Folder(Memory.getInt(item));
            }
        }
        throw SinkException.refused("the folder " + path + " is not granted; add it to `grant.folders`");
    }

    public boolean exists(String name) throws IOException {
        return wasFound(stat(name), 8, "find " + name);
    }

    /** Creates an empty file. Fails if the file exists. */
    public void create(String name) throws IOException {
        dropDescriptor(open(name, CREATE_NEW));
    }

    public void append(String name, byte[] bytes) throws IOException {
        int result = stat(name);
        check(result, 8, "find " + name);
        long oldSize = Memory.getLong(result + 24);
        int file = open(name, 0);
        try {
            int written = 0;
            while (written < bytes.length) {
                int size = Math.min(bytes.length - written, WRITE_BYTES);
                int piece = Memory.copy(bytes, written, size);
                write(file, piece, size, oldSize + written, result);
                Memory.freeFrom(piece);
                check(result, 8, "write " + name);
                written += (int) Memory.getLong(result + 8);
            }
        } finally {
            dropDescriptor(file);
        }
    }

    /** Makes a file's content durable. */
    public void sync(String name) throws IOException {
        int result = Memory.allocate(RESULT_BYTES);
        int file = open(name, 0);
        syncDescriptor(file, result);
        dropDescriptor(file);
        check(result, 1, "sync " + name);
    }

    /** Makes the folder's list of files durable. */
    public void sync() throws IOException {
        int result = Memory.allocate(RESULT_BYTES);
        syncDescriptor(descriptor, result);
        check(result, 1, "sync the folder");
    }

    /** Renames a file atomically. Returns false if it does not exist. */
    public boolean renameIfExists(String name, String newName) throws IOException {
        int result = Memory.allocate(RESULT_BYTES);
        Memory.Text from = Memory.text(name);
        Memory.Text to = Memory.text(newName);
        renameAt(descriptor, from.address(), from.size(), descriptor, to.address(), to.size(), result);
        return wasFound(result, 1, "rename " + name);
    }

    /** Deletes a file. Returns false if it does not exist. */
    public boolean deleteIfExists(String name) throws IOException {
        int result = Memory.allocate(RESULT_BYTES);
        Memory.Text path = Memory.text(name);
        unlinkFileAt(descriptor, path.address(), path.size(), result);
        return wasFound(result, 1, "delete " + name);
    }

    private int stat(String name) {
        int result = Memory.allocate(RESULT_BYTES);
        Memory.Text path = Memory.text(name);
        statAt(descriptor, 0, path.address(), path.size(), result);
        return result;
    }

    private int open(String name, int openFlags) throws IOException {
        int result = Memory.allocate(RESULT_BYTES);
        Memory.Text path = Memory.text(name);
        openAt(descriptor, 0, path.address(), path.size(), openFlags, WRITE_ACCESS, result);
        check(result, 4, "open " + name);
        return Memory.getInt(result + 4);
    }

    /** Like {@link #check}, but returns false for a missing file. */
    private static boolean wasFound(int result, int errorOffset, String action) throws IOException {
        if (Memory.getByte(result) != 0 && Memory.getByte(result + errorOffset) == NO_ENTRY) {
            return false;
        }
        check(result, errorOffset, action);
        return true;
    }

    /** Throws the error of a {@code result}. The error's offset is the alignment of the result's value. */
    private static void check(int result, int errorOffset, String action) throws IOException {
        if (Memory.getByte(result) != 0) {
            String error = ERRORS.split(" ", -1)[Memory.getByte(result + errorOffset)];
            throw new IOException("cannot " + action + ": " + error);
        }
    }

    @Import(module = "wasi:filesystem/preopens@0.2.12", name = "get-directories")
    private static native void getDirectories(int result);

    @Import(module = TYPES, name = "[method]descriptor.open-at")
    private static native void openAt(
            int folder, int pathFlags, int path, int pathSize, int openFlags, int access, int result);

    @Import(module = TYPES, name = "[method]descriptor.stat-at")
    private static native void statAt(int folder, int pathFlags, int path, int pathSize, int result);

    @Import(module = TYPES, name = "[method]descriptor.write")
    private static native void write(int file, int bytes, int size, long offset, int result);

    @Import(module = TYPES, name = "[method]descriptor.sync")
    private static native void syncDescriptor(int descriptor, int result);

    @Import(module = TYPES, name = "[method]descriptor.rename-at")
    private static native void renameAt(
            int folder, int path, int pathSize, int newFolder, int newPath, int newPathSize, int result);

    @Import(module = TYPES, name = "[method]descriptor.unlink-file-at")
    private static native void unlinkFileAt(int folder, int path, int pathSize, int result);

    @Import(module = TYPES, name = "[resource-drop]descriptor")
    private static native void dropDescriptor(int descriptor);
}
