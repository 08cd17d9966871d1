// A table in a folder. The file `.columns` has a line for each column, and each transaction is a file of
// JSON rows. Weir checks the values, and decides which columns the table needs.
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <weir.h>

#include "folder.h"

struct weir_sink {
    const char *directory;
    int folder;
    DIR *listing; // Of the running read_rows.
    FILE *reading;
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
    sink->folder = folder_open(sink->directory);
    return sink->folder < 0 ? WEIR_FAILED : 0;
}

static void stop_reading(weir_sink *sink) {
    if (sink->reading) (void)fclose(sink->reading);
    if (sink->listing) closedir(sink->listing);
    sink->reading = NULL;
    sink->listing = NULL;
}

static void close_sink(weir_sink *sink) {
    if (sink->folder >= 0) close(sink->folder);
    stop_reading(sink);
}

// Text comes last, because it holds each kind that has no type of its own.
static const weir_table_column types[] = {
    {.sql_type = "boolean", .type = {WEIR_KIND_BOOLEAN, 0, 0}},
    {.sql_type = "bigint", .type = {WEIR_KIND_SIGNED, 64, 0}},
    {.sql_type = "numeric", .type = {WEIR_KIND_DECIMAL, 0, 0}},
    {.sql_type = "real", .type = {WEIR_KIND_FLOAT, 0, 0}},
    {.sql_type = "double", .type = {WEIR_KIND_DOUBLE, 0, 0}},
    {.sql_type = "date", .type = {WEIR_KIND_DATE, 0, 0}},
    {.sql_type = "time", .type = {WEIR_KIND_TIME, 0, 6}},
    {.sql_type = "timestamp", .type = {WEIR_KIND_LOCAL_TIMESTAMP, 0, 6}},
    {.sql_type = "timestamptz", .type = {WEIR_KIND_TIMESTAMP, 0, 6}},
    {.sql_type = "text", .type = {WEIR_KIND_TEXT, 0, 0}},
};

// Returns NULL, and sets errno, if it fails.
static FILE *open_to_read(const weir_sink *sink, const char *name) {
    const int file = openat(sink->folder, name, O_RDONLY);
    return file < 0 ? NULL : fdopen(file, "r");
}

static int read_column_lines(const weir_sink *sink, weir_buffer *lines) {
    weir_clear(lines);
    FILE *file = open_to_read(sink, ".columns");
    if (!file) return errno == ENOENT ? 0 : weir_fail_errno("cannot open .columns");
    for (int byte = getc(file); byte != EOF; byte = getc(file)) *weir_extend(lines, 1) = (char)byte;
    const int result = ferror(file) ? weir_fail_errno("cannot read .columns") : 0;
    (void)fclose(file);
    return result;
}

// Without `takes_json`, write_rows would get the values of each column.
static int read_table(weir_sink *sink, weir_definition *table) {
    *table = (weir_definition){.max_name_bytes = 255, .takes_json = true};
    weir_printf(&table->name, "%s", sink->directory);
    weir_printf(&table->time_zone, "UTC");
    weir_buffer lines = {0};
    const int result = read_column_lines(sink, &lines);
    char *rest = lines.data;
    for (char *line = strsep(&rest, "\n"); rest; line = strsep(&rest, "\n")) {
        const char *sql_type = strsep(&line, " ");
        const weir_table_column *known = types;
        while (known->type.kind != WEIR_KIND_TEXT && strcmp(known->sql_type, sql_type) != 0) known++;
        weir_add_column(table, (weir_table_column){.name = line, .sql_type = sql_type, .type = known->type});
    }
    weir_buffer_free(&lines);
    return result;
}

static weir_data_type choose_type(weir_sink *sink, weir_data_type wanted, bool is_key, weir_buffer *sql_type) {
    (void)sink, (void)is_key;
    const weir_table_column *known = types;
    while (known->type.kind != WEIR_KIND_TEXT && known->type.kind != wanted.kind) known++;
    weir_printf(sql_type, "%s", known->sql_type);
    return known->type;
}

// A SQL database can often run `change->standard_sql`. Here, a statement lists the new columns.
static void write_statement(weir_sink *sink, const weir_table_change *change, weir_buffer *statement) {
    (void)sink;
    if ((change->action != WEIR_CREATE && change->action != WEIR_ADD_COLUMN) || change->default_value) return;
    for (size_t i = 0; i < change->column_count; i++) {
        weir_printf(statement, "%s %s\n", change->columns[i].sql_type, change->columns[i].name);
    }
}

static int execute(weir_sink *sink, const char *statement) {
    weir_buffer lines = {0};
    int result = read_column_lines(sink, &lines);
    weir_printf(&lines, "%s", statement);
    if (result == 0) result = folder_replace(sink->folder, ".columns", weir_contents(&lines));
    weir_buffer_free(&lines);
    return result < 0 ? result : weir_sync_folder(sink->directory);
}

static int begin(weir_sink *sink, weir_transaction transaction) {
    const file_names files = files_of(transaction.label);
    WEIR_TRY(must_be_missing(sink, files.pending));
    WEIR_TRY(must_be_missing(sink, files.visible));
    sink->written_bytes = 0;
    return folder_append(sink->folder, files.pending, weir_text(""));
}

// Call weir_reject with `rows->batch` for each row that your target refuses, as for a constraint.
static int write_rows(weir_sink *sink, const char *label, const weir_rows *rows) {
    const file_names files = files_of(label);
    sink->written_bytes += rows->json.size;
    return folder_append(sink->folder, files.pending, rows->json);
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

static int add_row(weir_page *page, const weir_strings *columns, weir_bytes line) {
    weir_json *row = weir_json_parse(line);
    if (!row) return weir_fail(WEIR_REFUSED, "a stored row is not JSON");
    for (size_t i = 0; i < columns->count; i++) {
        const weir_json *value = weir_json_get(row, columns->items[i]);
        weir_bytes text = value ? value->text : weir_text(NULL);
        if (value && value->type == WEIR_JSON_TRUE) text = weir_text("true");
        if (value && value->type == WEIR_JSON_FALSE) text = weir_text("false");
        weir_page_add(page, text);
    }
    weir_json_free(row);
    return 0;
}

// Opens the next file with committed rows. Returns 1, or 0 at the end, or fails.
static int open_next_file(weir_sink *sink) {
    for (const struct dirent *entry = readdir(sink->listing); entry; entry = readdir(sink->listing)) {
        if (entry->d_name[0] == '.' || !strstr(entry->d_name, ".jsonl")) continue;
        sink->reading = open_to_read(sink, entry->d_name);
        return sink->reading ? 1 : weir_fail_errno("cannot open %s", entry->d_name);
    }
    return 0;
}

static int read_rows(weir_sink *sink, const weir_strings *columns, bool is_first, weir_page *page) {
    if (is_first) {
        stop_reading(sink);
        sink->listing = opendir(sink->directory);
    }
    if (!sink->listing) return weir_fail_errno("cannot list %s", sink->directory);
    char *line = NULL;
    size_t capacity = 0;
    int result = 0;
    while (result >= 0 && page->bytes < (size_t)1 << 20) {
        if (!sink->reading) result = open_next_file(sink);
        if (!sink->reading) break;
        const ssize_t size = getline(&line, &capacity, sink->reading);
        if (size >= 0) {
            result = add_row(page, columns, (weir_bytes){line, (size_t)size});
        } else {
            result = ferror(sink->reading) ? weir_fail_errno("cannot read a file") : 0;
            (void)fclose(sink->reading);
            sink->reading = NULL;
        }
    }
    free(line);
    return result;
}

const weir_plugin weir_export = {
    .name = "my-sink",
    .summary = "Appends rows to a table in a folder, exactly once.",
    .needs = {{WEIR_NEED_FOLDER, "It writes the records to files."}},
    .size = sizeof(weir_sink),
    .config = config,
    .open = open_sink,
    .close = close_sink,
    .bare = {WEIR_EXACTLY_ONCE, WEIR_LIST("file-name/1"), begin, NULL, precommit, commit, abort_transaction},
    .table = {read_table, choose_type, write_statement, execute, write_rows, read_rows},
};
