// A staged sink. Records wait in a hidden file, and one rename shows them.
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
};

static const weir_field config[] = {
    WEIR_FIELD(directory, "The folder for the records, by the name that the grant gives it.", .required = true),
    {0},
};

// The files of one label. `visible` and `aborted` are also its note.
typedef struct {
    char staged[80], visible[80], aborted[80];
} file_names;

static file_names files_of(const char *label) {
    file_names names;
    (void)snprintf(names.staged, sizeof names.staged, ".%s.staged", label);
    (void)snprintf(names.visible, sizeof names.visible, "%s.jsonl", label);
    (void)snprintf(names.aborted, sizeof names.aborted, ".%s.aborted", label);
    return names;
}

// Returns 1 or 0, or fails.
static int exists(const weir_sink *sink, const char *name) {
    struct stat status;
    if (fstatat(sink->folder, name, &status, 0) == 0) return 1;
    return errno == ENOENT ? 0 : weir_fail_errno("cannot look for %s", name);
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

// Durably adds the records to the label's hidden records.
static int stage(weir_sink *sink, const char *label, const weir_batch *batch) {
    const file_names files = files_of(label);
    weir_clear(&sink->lines);
    for (uint32_t i = 0; i < batch->count; i++) take_line(&sink->lines, batch, i);
    WEIR_TRY(folder_append(sink->folder, files.staged, weir_contents(&sink->lines)));
    WEIR_TRY(weir_sync_folder(sink->directory));
    return 0;
}

// Counts the label's hidden records.
static int64_t staged(weir_sink *sink, const char *label) {
    const file_names files = files_of(label);
    const int file = openat(sink->folder, files.staged, O_RDONLY);
    if (file < 0) return errno == ENOENT ? 0 : weir_fail_errno("cannot open %s", files.staged);
    char block[1 << 16];
    int64_t count = 0;
    ssize_t size;
    while ((size = read(file, block, sizeof block)) > 0) {
        for (ssize_t i = 0; i < size; i++) count += block[i] == '\n';
    }
    if (size < 0) count = weir_fail_errno("cannot read %s", files.staged);
    close(file);
    return count;
}

// Reads the label's note.
static int outcome(weir_sink *sink, const char *label) {
    const file_names files = files_of(label);
    const int visible = exists(sink, files.visible);
    WEIR_TRY(visible);
    if (visible) return WEIR_COMMIT;
    const int aborted = exists(sink, files.aborted);
    WEIR_TRY(aborted);
    return aborted ? WEIR_ABORT : WEIR_NO_NOTE;
}

// Unless the label has a note, shows the records on commit, and notes the outcome.
static int settle(weir_sink *sink, const char *label, weir_outcome wanted) {
    const file_names files = files_of(label);
    int note = outcome(sink, label);
    if (note == WEIR_NO_NOTE && wanted == WEIR_COMMIT) {
        // The file is missing if nothing was staged, or if another committer was faster.
        if (renameat(sink->folder, files.staged, sink->folder, files.visible) < 0 && errno != ENOENT) {
            return weir_fail_errno("cannot rename %s", files.staged);
        }
        note = outcome(sink, label);
    }
    WEIR_TRY(note);
    if (note == WEIR_NO_NOTE) {
        WEIR_TRY(folder_append(sink->folder, wanted == WEIR_COMMIT ? files.visible : files.aborted, weir_text("")));
    }
    if (unlinkat(sink->folder, files.staged, 0) < 0 && errno != ENOENT) {
        return weir_fail_errno("cannot remove %s", files.staged);
    }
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
    .staged = {stage, staged, settle, outcome},
};
