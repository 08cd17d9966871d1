// A deferred sink. Each part has a file that is named after its key, so a repeat changes nothing.
#include <stdio.h>
#include <unistd.h>
#include <weir.h>

#include "folder.h"

struct weir_sink {
    const char *directory;
    int folder;
    weir_buffer text;
};

static const weir_field config[] = {
    WEIR_FIELD(directory, "The folder for the parts, by the name that the grant gives it.", .required = true),
    {0},
};

static int open_sink(weir_sink *sink, const weir_setup *setup, weir_profile *profile) {
    (void)setup;
    weir_printf(&profile->target, "folder:%s", sink->directory);
    profile->max_batch_records = 1000; // The most records in a part.
    sink->folder = folder_open(sink->directory);
    return sink->folder < 0 ? WEIR_FAILED : 0;
}

static void close_sink(weir_sink *sink) {
    if (sink->folder >= 0) close(sink->folder);
    weir_buffer_free(&sink->text);
}

// Durably stores the whole part under its key. A repeat must give the same bytes.
static int send_part(weir_sink *sink, const char *key, const weir_part *part) {
    weir_clear(&sink->text);
    for (uint32_t i = 0; i < part->batch.count; i++) {
        const weir_bytes value = weir_value(&part->batch, i);
        if (!value.data || memchr(value.data, '\n', value.size)) {
            weir_clear(&sink->text);
            weir_append_id(&sink->text, &part->batch, i);
            return weir_fail(WEIR_BAD_DATA, "the value of %s is null or holds a line feed", sink->text.data);
        }
        weir_append(&sink->text, value.data, value.size);
        weir_append(&sink->text, "\n", 1);
    }
    char name[80];
    (void)snprintf(name, sizeof name, "%s.jsonl", key);
    WEIR_TRY(folder_replace(sink->folder, name, weir_contents(&sink->text)));
    WEIR_TRY(weir_sync_folder(sink->directory));
    return 0;
}

const weir_plugin weir_export = {
    .name = "my-sink",
    .summary = "Writes each part to a file that is named after its key.",
    .needs = {{WEIR_NEED_FOLDER, "It writes the parts to files."}},
    .size = sizeof(weir_sink),
    .config = config,
    .open = open_sink,
    .close = close_sink,
    .deferred = {send_part},
};
