// A two-phase commit: a transaction is a hidden file, and its commit renames that file.
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>
#include <weir.h>

#include "folder.h"

struct weir_sink {
    const char *directory;
    int folder;
    weir_buffer lines;
    uint64_t written_bytes; // In the open transaction.
};

static const weir_field config[] = {
    WEIR_FIELD(directory, "The folder for the records, by the name that the grant gives it.", .required = true),
    {0},
};

typedef struct {
    char pending[80], visible[80];
} file_names;

static file_names files_of(const char *label) {
    file_names names;
    (void)snprintf(names.pending, sizeof names.pending, ".%s.pending", label);
    (void)snprintf(names.visible, sizeof names.visible, "%s.jsonl", label);
    return names;
}

// Returns 1 or 0, or fails.
static int exists(const weir_sink *sink, const char *name) {
    struct stat status;
    if (fstatat(sink->folder, name, &status, 0) == 0) return 1;
    return errno == ENOENT ? 0 : weir_fail_errno("cannot look for %s", name);
}

// Fails with a conflict if the file exists.
static int must_be_missing(const weir_sink *sink, const char *name) {
    const int found = exists(sink, name);
    return found == 1 ? weir_fail(WEIR_CONFLICT, "the transaction already has the file %s", name) : found;
}

static int open_sink(weir_sink *sink, const weir_setup *setup, weir_profile *profile) {
    (void)setup;
    weir_printf(&profile->target, "folder:%s", sink->directory);
    profile->gaps = true;
    sink->folder = folder_open(sink->directory);
    return sink->folder < 0 ? WEIR_FAILED : 0;
}

static void close_sink(weir_sink *sink) {
    if (sink->folder >= 0) close(sink->folder);
    weir_buffer_free(&sink->lines);
}

static int begin(weir_sink *sink, weir_transaction transaction) {
    const file_names files = files_of(transaction.label);
    WEIR_TRY(must_be_missing(sink, files.pending));
    WEIR_TRY(must_be_missing(sink, files.visible));
    sink->written_bytes = 0;
    return folder_append(sink->folder, files.pending, weir_text(""));
}

static int invoke(weir_sink *sink, const char *label, const weir_batch *batch) {
    const file_names files = files_of(label);
    weir_clear(&sink->lines);
    for (uint32_t i = 0; i < batch->count; i++) take_line(&sink->lines, batch, i);
    sink->written_bytes += sink->lines.size;
    return folder_append(sink->folder, files.pending, weir_contents(&sink->lines));
}

// After this call, a commit must be able to succeed, even after a crash.
static int precommit(weir_sink *sink, const char *label, weir_prepared *prepared) {
    const file_names files = files_of(label);
    struct stat status;
    WEIR_TRY(fstatat(sink->folder, files.pending, &status, 0));
    if ((uint64_t)status.st_size != sink->written_bytes) {
        return weir_fail(WEIR_UNAVAILABLE, "%s has lost records", files.pending);
    }
    WEIR_TRY(weir_sync_folder(sink->directory));
    weir_printf(&prepared->handle, "%s", files.pending);
    return 0;
}

// Weir may repeat this call, in any process, and in two processes at once.
static int commit(weir_sink *sink, weir_transaction transaction, weir_bytes handle) {
    const file_names files = files_of(transaction.label);
    if (!weir_equals(handle, files.pending)) {
        return weir_fail(WEIR_BROKEN, "the handle does not belong to the transaction %s", transaction.label);
    }
    const bool renamed = renameat(sink->folder, files.pending, sink->folder, files.visible) == 0;
    if (!renamed) {
        if (errno != ENOENT) return weir_fail_errno("cannot rename %s", files.pending);
        // Only the visible file proves a commit. Someone may have removed the pending file.
        const int visible = exists(sink, files.visible);
        WEIR_TRY(visible);
        if (!visible) return WEIR_UNKNOWN;
    }
    WEIR_TRY(weir_sync_folder(sink->directory));
    return renamed ? WEIR_COMMITTED : WEIR_ALREADY_COMMITTED;
}

// Weir may repeat this call, and may make it for a transaction that never began.
static int abort_transaction(weir_sink *sink, weir_transaction transaction) {
    const file_names files = files_of(transaction.label);
    if (unlinkat(sink->folder, files.pending, 0) < 0 && errno != ENOENT) {
        return weir_fail_errno("cannot remove %s", files.pending);
    }
    WEIR_TRY(must_be_missing(sink, files.visible));
    WEIR_TRY(weir_sync_folder(sink->directory));
    return 0;
}

const weir_plugin weir_export = {
    .name = "my-sink",
    .summary = "Writes each transaction to a file.",
    .needs = {{WEIR_NEED_FOLDER, "It writes the records to files."}},
    .size = sizeof(weir_sink),
    .config = config,
    .open = open_sink,
    .close = close_sink,
    .bare = {WEIR_EXACTLY_ONCE, WEIR_LIST("file-name/1"), begin, invoke, precommit, commit, abort_transaction},
};
