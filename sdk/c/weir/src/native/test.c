// Checks, batches and files for native tests.
#include "weir/test.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "../internal.h"

// Pointers to all that the helpers have handed out, so that a leak checker reports only the sink.
static weir_buffer kept;
static weir_strings folders;

static void *keep(void *memory) {
    weir_append(&kept, (const void *)&memory, sizeof memory);
    return memory;
}

void weir_test_fail(const char *file, int line, const char *condition) {
    weir_buffer error = {0};
    weir_append_error(&error);
    weir_info("%s:%d: check failed: %s", file, line, condition);
    if (error.size > 0) weir_info("the last error: %s", error.data);
    weir_buffer_free(&error);
    exit(EXIT_FAILURE);
}

bool weir_test_failed(int64_t result, weir_error_kind kind, const char *words) {
    return result == WEIR_FAILED && weir_last_error.kind == kind && strstr(weir_last_error.message, words);
}

typedef struct {
    weir_buffer bytes, ends, absent;
} column_builder;

static void add_number(weir_buffer *numbers, size_t number) {
    weir_append(numbers, &(uint32_t){(uint32_t)number}, sizeof(uint32_t));
}

static weir_numbers finish_numbers(const weir_buffer *numbers) {
    return (weir_numbers){keep(numbers->data), numbers->size / sizeof(uint32_t)};
}

static void add_cell(column_builder *column, weir_bytes cell) {
    if (!cell.data) add_number(&column->absent, column->ends.size / sizeof(uint32_t));
    weir_append(&column->bytes, cell.data, cell.size);
    add_number(&column->ends, column->bytes.size);
}

static weir_column finish_column(const column_builder *column) {
    keep(column->bytes.data);
    return (weir_column){weir_contents(&column->bytes), finish_numbers(&column->ends), finish_numbers(&column->absent)};
}

weir_batch *weir_test_values(const char *const *values, uint32_t count) {
    column_builder column = {0};
    for (uint32_t i = 0; i < count; i++) add_cell(&column, weir_text(values[i]));
    weir_batch *batch = keep(weir_allocate(1, sizeof *batch));
    *batch = (weir_batch){.split = weir_text("test"), .count = count, .values = finish_column(&column)};
    return batch;
}

// Removes a word from the end of a type.
static bool take_flag(weir_bytes *type, const char *flag) {
    const size_t size = strlen(flag);
    if (type->size < size || memcmp(type->data + type->size - size, flag, size) != 0) return false;
    type->size -= size;
    return true;
}

void weir_test_types(const char *const *columns) {
    weir_buffer all = {0};
    for (; columns && *columns; columns++) {
        const char *text = keep(weir_copy(weir_text(*columns))), *colon = strchr(text, ':');
        if (!colon) weir_panic("write a column as `NAME: TYPE`, not as `%s`", text);
        weir_schema_column column = {.name = {text, (size_t)(colon - text)}, .type = weir_text(colon + 1)};
        column.key = take_flag(&column.type, " key");
        column.required = take_flag(&column.type, " required") || column.key;
        while (column.type.size > 0 && column.type.data[0] == ' ') column.type.data++, column.type.size--;
        weir_append(&all, &column, sizeof column);
    }
    weir_schema_pretend((weir_record_schema){keep(all.data), all.size / sizeof(weir_schema_column)});
}

static const weir_header_columns *make_headers(const weir_test_record *records, uint32_t count) {
    column_builder names = {0}, values = {0};
    weir_buffer ends = {0};
    for (uint32_t i = 0; i < count; i++) {
        for (const char *const *header = records[i].headers; header && *header; header++) {
            const char *sign = strchr(*header, '=');
            add_cell(&names, (weir_bytes){*header, strcspn(*header, "=")});
            add_cell(&values, weir_text(sign ? sign + 1 : NULL));
        }
        add_number(&ends, names.ends.size / sizeof(uint32_t));
    }
    weir_header_columns *headers = keep(weir_allocate(1, sizeof *headers));
    *headers = (weir_header_columns){finish_numbers(&ends), finish_column(&names), finish_column(&values)};
    return headers;
}

weir_batch *weir_test_batch(const weir_test_record *records, uint32_t count) {
    column_builder values = {0}, keys = {0};
    int64_t *timestamps = keep(weir_allocate(count, sizeof *timestamps));
    for (uint32_t i = 0; i < count; i++) {
        add_cell(&values, weir_text(records[i].value));
        add_cell(&keys, weir_text(records[i].key));
        timestamps[i] = records[i].timestamp_ms;
    }
    weir_column *key_column = keep(weir_allocate(1, sizeof *key_column));
    *key_column = finish_column(&keys);
    weir_batch *batch = weir_test_values(NULL, 0);
    batch->count = count;
    batch->values = finish_column(&values);
    batch->keys = key_column;
    batch->timestamps = timestamps;
    batch->headers = make_headers(records, count);
    return batch;
}

weir_setup *weir_test_setup(const char *config, ...) {
    weir_buffer text = {0};
    va_list arguments;
    va_start(arguments, config);
    weir_vprintf(&text, config, arguments);
    va_end(arguments);
    weir_setup *setup = keep(weir_allocate(1, sizeof *setup));
    *setup = (weir_setup){
        .pipeline = "test",
        .sink = "test",
        .lanes = 1,
        .role = WEIR_WRITER,
        .format = WEIR_JSON,
        .config = keep(text.data),
        .call_limit_ms = 60000,
    };
    return setup;
}

int weir_test_deliver(weir_instance *instance, const char *label, const weir_batch *batch) {
    const weir_transaction transaction = {.label = label};
    TRY(weir_begin(instance, transaction));
    TRY(weir_invoke(instance, label, batch));
    TRY(weir_precommit(instance, label));
    return weir_commit(instance, transaction, weir_contents(&instance->prepared.handle));
}

int weir_test_send(weir_instance *instance, const char *key, const weir_batch *batch) {
    WEIR_CHECK(instance->setup);
    return weir_send(instance, key, (weir_input){instance->setup->format, instance->setup->columns}, batch, 1);
}

static void remove_tree(const char *path) {
    // This also removes a link, which must not be followed.
    if (remove(path) == 0) return;
    DIR *folder = opendir(path);
    if (!folder) return;
    weir_buffer child = {0};
    for (const struct dirent *entry; (entry = readdir(folder));) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0) continue;
        weir_clear(&child);
        weir_printf(&child, "%s/%s", path, entry->d_name);
        remove_tree(child.data);
    }
    weir_buffer_free(&child);
    closedir(folder);
    rmdir(path);
}

static void remove_folders(void) {
    for (size_t i = 0; i < folders.count; i++) remove_tree(folders.items[i]);
}

const char *weir_test_folder(void) {
    const char *parent = getenv("TMPDIR");
    weir_buffer path = {0};
    weir_printf(&path, "%s/weir-test-XXXXXX", parent && *parent ? parent : "/tmp");
    WEIR_CHECK(mkdtemp(keep(path.data)));
    if (folders.count == 0) WEIR_CHECK(atexit(remove_folders) == 0);
    weir_strings_add(&folders, "%s", path.data);
    return path.data;
}

weir_bytes weir_test_file(const char *path, ...) {
    weir_buffer text = {0};
    va_list arguments;
    va_start(arguments, path);
    weir_vprintf(&text, path, arguments);
    va_end(arguments);
    FILE *file = fopen(text.data, "rb");
    weir_buffer_free(&text);
    if (!file) return weir_text(NULL);
    weir_clear(&text);
    for (int byte; (byte = getc(file)) != EOF;) *weir_extend(&text, 1) = (char)byte;
    WEIR_CHECK(!ferror(file));
    (void)fclose(file);
    return (weir_bytes){keep(text.data), text.size};
}
