package weir.flink;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.toList;

import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import org.apache.flink.core.fs.FSDataOutputStream;
import org.apache.flink.core.fs.FileStatus;
import org.apache.flink.core.fs.FileSystem;
import org.apache.flink.core.fs.Path;
import weir.flink.contract.WeirException;
import weir.flink.rules.Store;

/** The register on one of Flink's file systems. */
public final class FlinkStore implements Store {
    private static final int LISTINGS = 100;

    private interface Action<T> {
        T run(FileSystem files, Path path) throws IOException;
    }

    @Override
    public List<String> list(String folder) throws IOException {
        return at(folder, "list", (files, path) -> {
            for (int left = LISTINGS; left > 0; left--) {
                try {
                    FileStatus[] found = files.listStatus(path);
                    if (found != null) {
                        return Arrays.stream(found)
                                .map(file -> file.getPath().getName())
                                .collect(toList());
                    }
                } catch (FileNotFoundException expected) {
                    // The folder is missing, or a local listing has met a file that another task was deleting.
                }
                if (!files.exists(path)) {
                    return List.of();
                }
            }
            throw new IOException("the file system gives no listing");
        });
    }

    @Override
    public boolean exists(String file) throws IOException {
        return at(file, "look for", FileSystem::exists);
    }

    @Override
    public Optional<String> read(String file) throws IOException {
        return at(file, "read", (files, path) -> {
            try (InputStream in = files.open(path)) {
                return Optional.of(new String(in.readAllBytes(), UTF_8));
            } catch (FileNotFoundException e) {
                // The local file system also reports a missing permission in this way.
                if (files.exists(path)) {
                    throw e;
                }
                return Optional.empty();
            }
        });
    }

    @Override
    public void write(String file, String text) throws IOException {
        at(file, "write", (files, path) -> {
            try (FSDataOutputStream out = files.create(path, FileSystem.WriteMode.OVERWRITE)) {
                out.write(text.getBytes(UTF_8));
                // The others are durable after `close`, and object stores may refuse a sync.
                if (!files.isDistributedFS()) {
                    out.sync();
                }
            }
            return null;
        });
    }

    @Override
    public void delete(String file) throws IOException {
        at(file, "delete", (files, path) -> {
            if (!files.delete(path, false) && files.exists(path)) {
                throw new IOException("the file is still there");
            }
            return null;
        });
    }

    private static <T> T at(String name, String verb, Action<T> action) throws IOException {
        try {
            Path path = new Path(name);
            return action.run(path.getFileSystem(), path);
        } catch (InterruptedIOException e) {
            throw e;
        } catch (IOException e) {
            throw new WeirException(
                    "flink-store",
                    "cannot " + verb + " " + name + ": " + e.getMessage()
                            + ". All TaskManagers must be able to list, write and delete the register's files",
                    e);
        }
    }
}
