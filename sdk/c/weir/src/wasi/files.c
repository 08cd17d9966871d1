// Syncs a folder over wasi:filesystem, because the adapter for preview 1 syncs only files.
#include <errno.h>

#include "abi.h"

#define TYPES(name) WASI("filesystem/types", name)

// Flags of `open-at`.
enum { FOLLOW_LINKS = 1, ONLY_DIRECTORY = 2, FOR_READING = 1 };

typedef struct {
    handle folder;
    weir_bytes path;
} grant;

typedef struct {
    const grant *items;
    size_t count;
} grant_list;

WASI("filesystem/preopens", "get-directories") void wasi_granted_folders(grant_list *grants);
TYPES("[method]descriptor.open-at")
void wasi_open_at(handle folder, int path_flags, const char *path, size_t size, int open_flags, int flags,
                  handle_result *result);
TYPES("[method]descriptor.sync") void wasi_sync(handle file, empty_result *result);
TYPES("[resource-drop]descriptor") void wasi_descriptor_drop(handle file);

static int errno_of(uint8_t code) {
    static const int numbers[] = {[0] = EACCES,   [6] = EDQUOT, [20] = ENOENT, [23] = ENOSPC,
                                  [24] = ENOTDIR, [31] = EPERM, [33] = EROFS};
    return code < COUNT(numbers) && numbers[code] ? numbers[code] : EIO;
}

// Skips slashes, and `.` between them.
static const char *skip_separators(const char *path) {
    while (path[0] == '/' || (path[0] == '.' && (path[1] == '/' || path[1] == '\0'))) path++;
    return path;
}

// Returns the part of `path` below `folder`, or NULL if it lies elsewhere.
static const char *below(const char *folder, const char *path) {
    for (;;) {
        folder = skip_separators(folder);
        path = skip_separators(path);
        const size_t size = strcspn(folder, "/");
        if (size == 0) return path;
        if (strcspn(path, "/") != size || memcmp(folder, path, size) != 0) return NULL;
        folder += size;
        path += size;
    }
}

// Returns 0 or a value of errno.
static int sync_at(handle granted, const char *path) {
    handle_result opened;
    wasi_open_at(granted, FOLLOW_LINKS, path, strlen(path), ONLY_DIRECTORY, FOR_READING, &opened);
    if (opened.failed) return errno_of(opened.code);
    empty_result synced;
    wasi_sync(opened.handles[0], &synced);
    wasi_descriptor_drop(opened.handles[0]);
    return synced.failed ? errno_of(synced.code) : 0;
}

int weir_sync_folder(const char *path) {
    void *mark = weir_mark();
    grant_list grants;
    wasi_granted_folders(&grants);
    // Grants may be nested. The innermost one counts, as it does in the C library.
    handle innermost = 0;
    const char *rest = NULL;
    for (size_t i = 0; i < grants.count; i++) {
        const char *inside = below(weir_lend_text(grants.items[i].path.data, grants.items[i].path.size), path);
        if (inside && (!rest || inside > rest)) {
            innermost = grants.items[i].folder;
            rest = inside;
        }
    }
    const int number = rest ? sync_at(innermost, *rest ? rest : ".") : ENOENT;
    for (size_t i = 0; i < grants.count; i++) wasi_descriptor_drop(grants.items[i].folder);
    weir_release(mark);
    errno = number;
    return number == 0 ? 0 : weir_fail_errno_at(NULL, 0, "cannot sync %s", path);
}
