#include <stdio.h>
#include <stdlib.h>

#include "internal.h"

// The host takes 8 MiB in one answer, so later reasons are cut short after the first 4 MiB.
#define REASON_BYTES 1024
#define ALL_REASONS_BYTES ((size_t)4 << 20)
#define SHORT_REASON_BYTES 24

bool weir_contains(weir_numbers numbers, uint32_t number) {
    size_t low = 0;
    for (size_t high = numbers.count; low < high;) {
        const size_t middle = low + ((high - low) / 2);
        if (numbers.items[middle] < number) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < numbers.count && numbers.items[low] == number;
}

weir_bytes weir_key(const weir_batch *batch, uint32_t index) {
    assert(index < batch->count);
    return batch->keys ? weir_cell(batch->keys, index) : weir_text(NULL);
}

int64_t weir_timestamp_ms(const weir_batch *batch, uint32_t index) {
    assert(index < batch->count);
    return batch->timestamps ? batch->timestamps[index] : WEIR_NO_TIMESTAMP;
}

static uint32_t first_header(const weir_batch *batch, uint32_t index) {
    return index > 0 ? batch->headers->ends.items[index - 1] : 0;
}

uint32_t weir_header_count(const weir_batch *batch, uint32_t index) {
    assert(index < batch->count);
    return batch->headers ? batch->headers->ends.items[index] - first_header(batch, index) : 0;
}

weir_header weir_header_at(const weir_batch *batch, uint32_t index, uint32_t position) {
    assert(position < weir_header_count(batch, index));
    const uint32_t cell = first_header(batch, index) + position;
    return (weir_header){weir_cell(&batch->headers->names, cell), weir_cell(&batch->headers->values, cell)};
}

// The last run that starts at or before the index.
static weir_run run_of(const weir_batch *batch, uint32_t index) {
    if (batch->run_count == 0) return (weir_run){batch->split, batch->first, 0};
    size_t low = 0;
    for (size_t high = batch->run_count; high - low > 1;) {
        const size_t middle = low + ((high - low) / 2);
        if (batch->runs[middle].start <= index) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return batch->runs[low];
}

uint64_t weir_record_number(const weir_batch *batch, uint32_t index) {
    assert(index < batch->count);
    if (batch->numbers) return batch->numbers[index];
    const weir_run run = run_of(batch, index);
    return run.first + (index - run.start);
}

void weir_append_id(weir_buffer *buffer, const weir_batch *batch, uint32_t index) {
    assert(index < batch->count);
    const weir_run run = run_of(batch, index);
    weir_append(buffer, run.split.data, run.split.size);
    weir_append(buffer, ":", 1);
    weir_append_number(buffer, weir_record_number(batch, index));
}

void weir_id_hash(const weir_batch *batch, uint32_t index, char hash[WEIR_HASH_SIZE]) {
    static weir_buffer id;
    weir_clear(&id);
    weir_append_id(&id, batch, index);
    weir_sha256 state = weir_sha256_begin();
    weir_sha256_add(&state, id.data, id.size);
    weir_sha256_hex(&state, hash);
}

void weir_reject(const weir_batch *batch, uint32_t index, const char *format, ...) {
    weir_rejections *all = batch->rejections;
    assert(all && "only a batch of weir_invoke takes rejections; `send` can fail with WEIR_BAD_DATA");
    assert(index < batch->count);
    if (!all->items) {
        all->items = weir_allocate(batch->count, sizeof *all->items);
        all->is_rejected = weir_allocate(batch->count, sizeof *all->is_rejected);
    }
    if (all->is_rejected[index]) return;
    all->is_rejected[index] = true;

    char reason[REASON_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(reason, all->reason_bytes < ALL_REASONS_BYTES ? sizeof reason : SHORT_REASON_BYTES, format,
                    arguments);
    va_end(arguments);
    all->reason_bytes += strlen(reason);
    all->items[all->count++] = (weir_rejection){index, weir_copy(weir_text(reason))};
}

void weir_rejections_free(weir_rejections *rejections) {
    for (size_t i = 0; i < rejections->count; i++) free(rejections->items[i].reason);
    free(rejections->items);
    free(rejections->is_rejected);
    *rejections = (weir_rejections){0};
}
