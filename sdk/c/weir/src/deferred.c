// The deferred pattern. The host sends a part as one batch for each run, and the sink gets one batch.
#include <stdlib.h>

#include "internal.h"

typedef struct {
    weir_buffer bytes, ends, absent;
    uint32_t cells;
} growing_column;

typedef struct {
    growing_column values, keys, header_names, header_values;
    weir_buffer timestamps, header_ends;
} growing_batch;

static void add_numbers(weir_buffer *all, weir_numbers more, size_t offset) {
    for (size_t i = 0; i < more.count; i++) {
        const uint32_t number = more.items[i] + (uint32_t)offset;
        weir_append(all, &number, sizeof number);
    }
}

static void add_column(growing_column *all, const weir_column *more, size_t cells) {
    add_numbers(&all->ends, more->ends, all->bytes.size);
    add_numbers(&all->absent, more->absent, all->cells);
    weir_append(&all->bytes, more->bytes.data, more->bytes.size);
    all->cells += (uint32_t)cells;
}

// Adds values without their line feeds. Their column may lack `ends`.
static void add_lines(growing_column *all, const weir_column *lines, uint32_t count) {
    add_numbers(&all->absent, lines->absent, all->cells);
    const char *line = lines->bytes.data, *const last = line + lines->bytes.size;
    for (uint32_t i = 0; i < count; i++) {
        const char *feed = memchr(line, '\n', (size_t)(last - line));
        assert(feed && "each value ends in a line feed");
        weir_append(&all->bytes, line, (size_t)(feed - line));
        weir_append(&all->ends, &(uint32_t){(uint32_t)all->bytes.size}, sizeof(uint32_t));
        line = feed + 1;
    }
    all->cells += count;
}

static void add_run(growing_batch *all, const weir_batch *run, bool line_feeds) {
    if (run->line_feeds && !line_feeds) {
        add_lines(&all->values, &run->values, run->count);
    } else {
        add_column(&all->values, &run->values, run->count);
    }
    if (run->keys) add_column(&all->keys, run->keys, run->count);
    if (run->timestamps) weir_append(&all->timestamps, run->timestamps, run->count * sizeof *run->timestamps);
    if (run->headers) {
        const size_t entries = run->headers->names.ends.count;
        add_numbers(&all->header_ends, run->headers->ends, all->header_names.cells);
        add_column(&all->header_names, &run->headers->names, entries);
        add_column(&all->header_values, &run->headers->values, entries);
    }
}

static weir_numbers numbers_of(const weir_buffer *numbers) {
    return (weir_numbers){(const void *)numbers->data, numbers->size / sizeof(uint32_t)};
}

static weir_column column_of(const growing_column *column) {
    return (weir_column){weir_contents(&column->bytes), numbers_of(&column->ends), numbers_of(&column->absent)};
}

static void free_columns(growing_batch *all) {
    growing_column *const columns[] = {&all->values, &all->keys, &all->header_names, &all->header_values, NULL};
    for (growing_column *const *column = columns; *column; column++) {
        weir_buffer_free(&(*column)->bytes);
        weir_buffer_free(&(*column)->ends);
        weir_buffer_free(&(*column)->absent);
    }
    weir_buffer_free(&all->timestamps);
    weir_buffer_free(&all->header_ends);
}

static int send_part(weir_instance *instance, const char *key, const weir_part *part) {
    if (part->batch.count == 0) return 0;
    return (int)weir_checked(instance->plugin->deferred.send(instance->sink, key, part), "send");
}

// `part` has everything but the columns.
static int send_copy(weir_instance *instance, const char *key, weir_part part, const weir_batch *runs) {
    weir_batch *batch = &part.batch;
    growing_batch all = {0};
    for (size_t i = 0; i < batch->run_count; i++) add_run(&all, &runs[i], batch->line_feeds);
    const weir_column keys = column_of(&all.keys);
    const weir_header_columns headers = {numbers_of(&all.header_ends), column_of(&all.header_names),
                                         column_of(&all.header_values)};
    batch->values = column_of(&all.values);
    batch->keys = runs->keys ? &keys : NULL;
    batch->timestamps = (const void *)all.timestamps.data;
    batch->headers = runs->headers ? &headers : NULL;
    const int result = send_part(instance, key, &part);
    free_columns(&all);
    return result;
}

int weir_send_joined(weir_instance *instance, const char *key, weir_part part, const weir_batch *runs, size_t count) {
    if (count == 0) return 0;
    weir_run *origins = weir_allocate(count, sizeof *origins);
    part.batch = runs[0];
    weir_batch *batch = &part.batch;
    batch->count = 0;
    batch->runs = origins;
    batch->run_count = count;
    for (size_t i = 0; i < count; i++) {
        origins[i] = (weir_run){runs[i].split, runs[i].first, batch->count};
        batch->count += runs[i].count;
        if (!runs[i].line_feeds) batch->line_feeds = false;
    }
    const int result = count == 1 ? send_part(instance, key, &part) : send_copy(instance, key, part, runs);
    free(origins);
    return result;
}
