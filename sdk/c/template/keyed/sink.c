// A keyed sink. Each record has a file that is named after its id, so a replay overwrites it.
#include <stdio.h>
#include <unistd.h>
#include <weir.h>

#include "folder.h"

struct weir_sink {
    const char *directory;
    int folder;
    weir_buffer line;
};

static const weir_field config[] = {
    WEIR_FIELD(directory, "The folder for the records, by the name that the grant gives it.", .required = true),
    {0},
};

static int open_sink(weir_sink *sink, const weir_setup *setup, weir_profile *profile) {
    (void)setup;
    weir_printf(&profile->target, "folder:%s", sink->directory);
    profile->gaps = true;
    profile->max_batch_records = 1000;
    sink->folder = folder_open(sink->directory);
    return sink->folder < 0 ? WEIR_FAILED : 0;
}

static void close_sink(weir_sink *sink) {
    if (sink->folder >= 0) close(sink->folder);
    weir_buffer_free(&sink->line);
}

// Durably stores each record under its id.
static int put(weir_sink *sink, const weir_batch *batch) {
    for (uint32_t i = 0; i < batch->count; i++) {
        weir_clear(&sink->line);
        if (!take_line(&sink->line, batch, i)) continue;
        char hash[WEIR_HASH_SIZE], name[80];
        weir_id_hash(batch, i, hash);
        (void)snprintf(name, sizeof name, "%s.jsonl", hash);
        WEIR_TRY(folder_replace(sink->folder, name, weir_contents(&sink->line)));
    }
    WEIR_TRY(weir_sync_folder(sink->directory));
    return 0;
}

const weir_plugin weir_export = {
    .name = "my-sink",
    .summary = "Writes each record to a file of its own.",
    .needs = {{WEIR_NEED_FOLDER, "It writes the records to files."}},
    .size = sizeof(weir_sink),
    .config = config,
    .open = open_sink,
    .close = close_sink,
    .keyed = {put},
};
