// Reads records from the contract's columns, without copies.
#pragma once

#include <assert.h>

#include "bytes.h"
#include "sha256.h"

#ifdef __cplusplus
extern "C" {
#endif

/// The timestamp of a record whose source gave no time.
#define WEIR_NO_TIMESTAMP INT64_MIN

typedef struct {
    const uint32_t *items;
    size_t count;
} weir_numbers;

typedef struct {
    weir_bytes bytes;    ///< The cells back to back.
    weir_numbers ends;   ///< The end of each cell in `bytes`.
    weir_numbers absent; ///< The rising indexes of null cells.
} weir_column;

typedef struct {
    weir_numbers ends; ///< For each record, the end of its cells in `names` and `values`.
    weir_column names;
    weir_column values;
} weir_header_columns;

/// Consecutive records of one split, in the batch of a deferred sink.
typedef struct {
    weir_bytes split;
    uint64_t first; ///< The number of its first record in the split.
    uint32_t start; ///< The index of that record in the batch.
} weir_run;

/// Records of one split, or of several `runs`. The batch and its bytes are valid until the sink's
/// function returns.
typedef struct {
    weir_bytes split;
    uint64_t first;                     ///< The number of the first record in its split.
    uint32_t count;                     ///< The number of records.
    bool line_feeds;                    ///< Each value ends in its only line feed, so `values.bytes` is a text file.
    weir_column values;                 ///< See weir_value.
    const weir_column *keys;            ///< NULL unless the profile asks for them.
    const int64_t *timestamps;          ///< Likewise.
    const weir_header_columns *headers; ///< Likewise.
    struct weir_rejections *rejections; ///< Private to weir_reject.
    const weir_run *runs;               ///< Only in a deferred sink. `split` and `first` are then those of the first.
    size_t run_count;
    const uint64_t *numbers; ///< NULL unless the batch has gaps. See weir_record_number.
} weir_batch;

typedef struct {
    weir_bytes name;
    weir_bytes value; ///< May be null.
} weir_header;

/// Searches rising numbers.
bool weir_contains(weir_numbers numbers, uint32_t number);

/// One cell of a column. It may be null.
static inline weir_bytes weir_cell(const weir_column *column, uint32_t index) {
    assert(column->bytes.data);
    assert(index < column->ends.count && "the index is too high, or the profile does not ask for ends");
    if (column->absent.count > 0 && weir_contains(column->absent, index)) return (weir_bytes){NULL, 0};
    const uint32_t start = index > 0 ? column->ends.items[index - 1] : 0;
    return (weir_bytes){column->bytes.data + start, column->ends.items[index] - start};
}

/// A record's value, without the line feed of the framing. It may be null.
static inline weir_bytes weir_value(const weir_batch *batch, uint32_t index) {
    weir_bytes value = weir_cell(&batch->values, index);
    if (batch->line_feeds && value.size > 0) value.size--;
    return value;
}

/// A record's key. It is null if the record has none, or if the profile does not ask for keys.
weir_bytes weir_key(const weir_batch *batch, uint32_t index);

/// Milliseconds since 1970, or WEIR_NO_TIMESTAMP.
int64_t weir_timestamp_ms(const weir_batch *batch, uint32_t index);

/// The number of a record's headers. Names may repeat.
uint32_t weir_header_count(const weir_batch *batch, uint32_t index);

/// One of a record's headers. `position` must be below weir_header_count.
weir_header weir_header_at(const weir_batch *batch, uint32_t index, uint32_t position);

/// A record's number in its split.
uint64_t weir_record_number(const weir_batch *batch, uint32_t index);

/// Appends a record's id, `SPLIT:NUMBER`. It stays the same in every replay.
void weir_append_id(weir_buffer *buffer, const weir_batch *batch, uint32_t index);

/// Gives the SHA-256 of a record's id, for targets that limit the length or characters of a key.
void weir_id_hash(const weir_batch *batch, uint32_t index, char hash[WEIR_HASH_SIZE]);

/// Says that the target can never take this record, and why. The sink must not write the record.
/// If it is rejected twice, the first reason counts. A deferred sink cannot reject records.
WEIR_FORMAT(3) void weir_reject(const weir_batch *batch, uint32_t index, const char *format, ...);

#ifdef __cplusplus
}
#endif
