// A sink for changes. Each row of a table has a file, which is named by the hash of its key.
#include <errno.h>
#include <stdio.h>
#include <unistd.h>
#include <weir.h>

#include "folder.h"

#define NAME_SIZE 80

struct weir_sink {
    const char *directory;
    int folder;
    weir_buffer line;
};

// The SDK adds the key `deleted`.
static const weir_field config[] = {
    WEIR_FIELD(directory, "The folder for the rows, by the name that the grant gives it.", .required = true),
    {0},
};

static int open_sink(weir_sink *sink, const weir_setup *setup, weir_profile *profile) {
    (void)setup;
    weir_printf(&profile->target, "folder:%s", sink->directory);
    profile->max_batch_records = 1000;
    sink->folder = folder_open(sink->directory);
    return sink->folder < 0 ? WEIR_FAILED : 0;
}

static void close_sink(weir_sink *sink) {
    if (sink->folder >= 0) close(sink->folder);
    weir_buffer_free(&sink->line);
}

static const char *file_of(const weir_change *change, char name[NAME_SIZE]) {
    char hash[WEIR_HASH_SIZE];
    weir_key_hash(change, hash);
    (void)snprintf(name, NAME_SIZE, "%s.jsonl", hash);
    return name;
}

// Durably replaces each row. If your target refuses one, call weir_reject_change.
static int upsert(weir_sink *sink, const weir_change *changes, size_t count) {
    char name[NAME_SIZE];
    for (size_t i = 0; i < count; i++) {
        weir_clear(&sink->line);
        weir_printf(&sink->line, "%s\n", changes[i].json.data);
        WEIR_TRY(folder_replace(sink->folder, file_of(&changes[i], name), weir_contents(&sink->line)));
    }
    WEIR_TRY(weir_sync_folder(sink->directory));
    return 0;
}

// Durably removes each row. A missing row is no error.
static int remove_rows(weir_sink *sink, const weir_change *changes, size_t count) {
    char name[NAME_SIZE];
    for (size_t i = 0; i < count; i++) {
        if (unlinkat(sink->folder, file_of(&changes[i], name), 0) < 0 && errno != ENOENT) {
            return weir_fail_errno("cannot remove %s", name);
        }
    }
    WEIR_TRY(weir_sync_folder(sink->directory));
    return 0;
}

const weir_plugin weir_export = {
    .name = "my-sink",
    .summary = "Keeps a copy of a table, with a file for each row.",
    .needs = {{WEIR_NEED_FOLDER, "It writes the rows to files."}},
    .size = sizeof(weir_sink),
    .config = config,
    .open = open_sink,
    .close = close_sink,
    .changes = {.upsert = upsert, .remove = remove_rows},
};
