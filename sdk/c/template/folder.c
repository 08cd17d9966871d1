#include "folder.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

// The host limits the size of one write.
#define WRITE_BYTES ((size_t)1 << 20)

int folder_open(const char *directory) {
    const int folder = open(directory, O_RDONLY | O_DIRECTORY);
    if (folder >= 0) return folder;
    return weir_fail(WEIR_REFUSED, "cannot open the folder %s: %s; add `grant: { folders: { %s: ./out } }` to the sink",
                     directory, strerror(errno), directory);
}

bool take_line(weir_buffer *lines, const weir_batch *batch, uint32_t index) {
    const weir_bytes value = weir_value(batch, index);
    if (!value.data || memchr(value.data, '\n', value.size)) {
        weir_reject(batch, index, value.data ? "the value holds a line feed" : "the value is null");
        return false;
    }
    weir_append(lines, value.data, value.size);
    weir_append(lines, "\n", 1);
    return true;
}

// In WASI, `pwrite` is much faster than `write`, which moves 4 KiB at a time.
static int append(int file, weir_bytes bytes) {
    struct stat before;
    WEIR_TRY(fstat(file, &before));
    for (size_t done = 0; done < bytes.size;) {
        const size_t piece = bytes.size - done < WRITE_BYTES ? bytes.size - done : WRITE_BYTES;
        const ssize_t written = pwrite(file, bytes.data + done, piece, before.st_size + (off_t)done);
        if (written < 0) return weir_fail_errno("cannot write a file");
        done += (size_t)written;
    }
    WEIR_TRY(fsync(file));
    return 0;
}

int folder_append(int folder, const char *name, weir_bytes bytes) {
    const int file = openat(folder, name, O_WRONLY | O_CREAT, 0666);
    if (file < 0) return weir_fail_errno("cannot open %s", name);
    const int result = append(file, bytes);
    close(file);
    return result;
}

// The temporary file has a random name, because another instance may write the same file.
int folder_replace(int folder, const char *name, weir_bytes contents) {
    uint64_t unique;
    WEIR_TRY(getentropy(&unique, sizeof unique));
    char temporary[32];
    (void)snprintf(temporary, sizeof temporary, ".%016" PRIx64 ".tmp", unique);
    int result = folder_append(folder, temporary, contents);
    if (result == 0 && renameat(folder, temporary, folder, name) < 0) result = weir_fail_errno("cannot write %s", name);
    if (result < 0) unlinkat(folder, temporary, 0);
    return result;
}
