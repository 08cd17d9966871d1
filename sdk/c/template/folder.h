// Durable files in one folder. A `folder` is the descriptor that folder_open returns.
#pragma once

#include <weir.h>

/// Returns a descriptor, or fails with the grant to add.
int folder_open(const char *directory);

/// Appends a record's value and a line feed to `lines`. Rejects a value that cannot be a line, and
/// then returns false.
bool take_line(weir_buffer *lines, const weir_batch *batch, uint32_t index);

/// Adds bytes to the end of a file, and syncs the file. It creates a missing file.
int folder_append(int folder, const char *name, weir_bytes bytes);

/// Creates or replaces a file in one atomic step. weir_sync_folder makes its name durable.
int folder_replace(int folder, const char *name, weir_bytes contents);
