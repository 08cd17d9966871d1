// Files work through the C library, in the folders of `grant.folders`. This adds what it lacks.
#pragma once

#ifdef __cplusplus
extern "C" {
#endif

/// Makes the creation, renaming and removal of a folder's files durable. Use it instead of
/// `fsync`, which fails for a folder in WASI preview 1.
int weir_sync_folder(const char *path);

#ifdef __cplusplus
}
#endif
