// An upsert or a delete, as the pattern for changes gives it. No integer passes through a float.
#pragma once

#include "batch.h"
#include "json.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef enum {
    WEIR_VALUE_NULL,
    WEIR_VALUE_BOOLEAN,
    WEIR_VALUE_INTEGER, ///< `int`, `long`, and a time with a unit.
    WEIR_VALUE_FLOAT,   ///< `float` and `double`.
    WEIR_VALUE_TEXT,    ///< Also decimals, times, UUIDs and bytes, and a number that fits neither of the above.
    WEIR_VALUE_NESTED,  ///< A list or an object.
} weir_value_type;

/// A field of a row. Read the member for its type. A float also has its `text`.
typedef struct {
    weir_bytes name;
    weir_value_type type;
    bool boolean;
    int64_t integer;
    double number;
    weir_bytes text;
    const weir_json *nested;
} weir_row_field;

typedef struct {
    const weir_row_field *fields;
    size_t count;
} weir_row;

/// It is valid until the sink's function returns. Its texts end in a zero byte.
typedef struct {
    weir_row key;            ///< The columns of the key, sorted by name.
    weir_bytes key_text;     ///< The key as one text. Several columns are joined by commas.
    const int64_t *version;  ///< NULL unless the config has `version`.
    weir_row row;            ///< All fields but the mark of deletes. A delete has only its key.
    weir_bytes json;         ///< The row as one line of JSON, with every digit.
    const weir_batch *batch; ///< Its record's batch.
    uint32_t index;          ///< Its record's index there.
} weir_change;

/// The last field with this name, or NULL.
const weir_row_field *weir_row_get(weir_row row, const char *name);

/// Gives the SHA-256 of `key_text`, for targets that limit the length or characters of a key.
void weir_key_hash(const weir_change *change, char hash[WEIR_HASH_SIZE]);

/// Says that the target can never take this change, and why.
WEIR_FORMAT(2) void weir_reject_change(const weir_change *change, const char *format, ...);

#ifdef __cplusplus
}
#endif
