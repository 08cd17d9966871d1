#include <fcntl.h>
#include <unistd.h>

#include "../internal.h"

int weir_sync_folder(const char *path) {
    const int folder = open(path, O_RDONLY | O_DIRECTORY);
    const int result = folder < 0 || fsync(folder) < 0 ? weir_fail_errno_at(NULL, 0, "cannot sync %s", path) : 0;
    if (folder >= 0) close(folder);
    return result;
}
