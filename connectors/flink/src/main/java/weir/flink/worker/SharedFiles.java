package weir.flink.worker;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.FileNotFoundException;
import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import org.apache.flink.core.fs.FSDataInputStream;
import org.apache.flink.core.fs.FSDataOutputStream;
import org.apache.flink.core.fs.FileSystem;
import org.apache.flink.core.fs.Path;
import org.apache.flink.util.IOUtils;
import weir.flink.rules.Store;

/**
 * Stores and fetches files for a worker, on one of Flink's file systems. It does not know what the files mean. Only one
 * thread may run operations.
 */
final class SharedFiles {
    private static final int CREATE = 0;
    private static final int APPEND = 1;
    private static final int CLOSE = 2;
    private static final int READ = 3;
    private static final int LIST = 4;
    private static final int REMOVE = 5;

    private static final int DONE = 0;
    private static final int MISSING = 1;
    private static final int FAILED = 2;

    private final Store store;
    private final Map<Path, FSDataOutputStream> writing = new HashMap<>();
    private volatile String folder;

    /** The file of the last read, which stays open because the next read usually continues there. */
    private Path readPath;

    private FSDataInputStream reading;

    SharedFiles(Store store) {
        this.store = store;
    }

    void useFolder(String folder) {
        this.folder = folder;
    }

    /** Runs the operation of a {@code FILE} frame, and returns the fields of its {@code FILE_RESULT}. */
    Buffer run(Answer frame) {
        int operation = frame.u8();
        String name = frame.text();
        try {
            if (operation == LIST) {
                return done(list());
            }
            Path path = new Path(folder, name);
            if (operation == READ) {
                return read(path, frame.i64(), (int) frame.u32());
            }
            change(operation, path, frame);
            return done(new byte[0]);
        } catch (IOException | RuntimeException e) {
            closeReading();
            return new Buffer().u8(FAILED).text(folder + "/" + name + ": " + e.getMessage());
        }
    }

    private byte[] list() throws IOException {
        StringBuilder names = new StringBuilder();
        for (String name : store.list(folder)) {
            names.append(name).append('\n');
        }
        return names.toString().getBytes(UTF_8);
    }

    private void change(int operation, Path path, Answer frame) throws IOException {
        FileSystem files = path.getFileSystem();
        if (operation == CREATE) {
            IOUtils.closeQuietly(writing.remove(path));
            writing.put(path, files.create(path, FileSystem.WriteMode.OVERWRITE));
        } else if (operation == APPEND) {
            frame.writeBytesTo(writing.get(path));
        } else if (operation == CLOSE) {
            try (FSDataOutputStream out = writing.remove(path)) {
                // A distributed file system makes a file durable in `close`, and an object store may refuse a sync.
                if (!files.isDistributedFS()) {
                    out.sync();
                }
            }
        } else if (operation == REMOVE) {
            IOUtils.closeQuietly(writing.remove(path));
            store.delete(path.toString());
        } else {
            throw new IOException("there is no file operation " + operation);
        }
    }

    private Buffer read(Path path, long offset, int length) throws IOException {
        // A read of no bytes asks whether the file exists now.
        if (length == 0 || !path.equals(readPath)) {
            closeReading();
            try {
                reading = path.getFileSystem().open(path);
            } catch (FileNotFoundException e) {
                // The local file system also reports a missing permission in this way.
                if (store.exists(path.toString())) {
                    throw e;
                }
                return new Buffer().u8(MISSING);
            }
            readPath = path;
        }
        if (reading.getPos() != offset) {
            reading.seek(offset);
        }
        return new Buffer().u8(DONE).bytesOf(reading, length);
    }

    private static Buffer done(byte[] bytes) {
        return new Buffer().u8(DONE).bytes(bytes);
    }

    private void closeReading() {
        IOUtils.closeQuietly(reading);
        reading = null;
        readPath = null;
    }

    /** Closes all files. A spool that is still open belongs to a transaction that will be aborted. */
    void close() {
        closeReading();
        IOUtils.closeAllQuietly(writing.values());
        writing.clear();
    }
}
