// A keyed sink in C++ on the C SDK. It stores each record as a file.
#include <cstdio>
#include <memory>
#include <string>
#include <unistd.h>
#include <weir.h>

// The SDK zeroes this struct, and runs no constructor. So keep objects behind pointers.
struct weir_sink {
    const char *directory;
    const char *extension;
};

namespace {

const std::string hidden_prefix = "/.";

int open_sink(weir_sink *sink, const weir_setup *, weir_profile *profile) {
    WEIR_TRY(access(sink->directory, F_OK));
    weir_printf(&profile->target, "%s", sink->directory);
    profile->max_batch_records = 1000; // Each record costs a sync, and a batch must end within the call limit.
    return 0;
}

int write_line(const std::string &path, weir_bytes value) {
    const std::unique_ptr<FILE, int (*)(FILE *)> file(std::fopen(path.c_str(), "w"), std::fclose);
    const std::string line = std::string(value.data ? value.data : "", value.size) + '\n';
    if (!file || std::fwrite(line.data(), 1, line.size(), file.get()) < line.size() || std::fflush(file.get()) != 0) {
        return weir_fail_errno("cannot write %s", path.c_str());
    }
    WEIR_TRY(fsync(fileno(file.get())));
    return 0;
}

int put(weir_sink *sink, const weir_batch *batch) {
    const std::string folder = sink->directory;
    for (uint32_t i = 0; i < batch->count; i++) {
        char name[WEIR_HASH_SIZE];
        weir_id_hash(batch, i, name);
        const std::string hidden = folder + hidden_prefix + name, visible = folder + '/' + name + '.' + sink->extension;
        WEIR_TRY(write_line(hidden, weir_value(batch, i)));
        WEIR_TRY(std::rename(hidden.c_str(), visible.c_str()));
    }
    return weir_sync_folder(sink->directory);
}

const weir_field config[] = {
    WEIR_FIELD(directory, "The folder, as the grant names it.", .required = true),
    WEIR_FIELD(extension, "How the files' names end.", .default_value = "jsonl", .choices = WEIR_LIST("jsonl", "txt")),
    {},
};

} // namespace

const weir_plugin weir_export = {
    .name = "files-cpp",
    .summary = "Stores each record as a file.",
    .needs = {{WEIR_NEED_FOLDER, "It writes into `directory`."}},
    .size = sizeof(weir_sink),
    .config = config,
    .open = open_sink,
    .keyed = {put},
};
