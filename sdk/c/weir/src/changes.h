// What the files of the pattern for changes share. Sinks do not include it.
#pragma once

#include "internal.h"

/// A change, and the memory that it points into.
typedef struct {
    weir_change change;
    bool is_delete;
    int64_t version; ///< 0 unless the config has `version`.
    weir_json *tree;
    weir_row_field *fields; ///< Those of the key, and then those of the row.
    weir_buffer key_text;
    weir_buffer json;
} weir_read_change;

// change_reader.c

/// Reads each record into `all`, which is zeroed, or rejects it.
int weir_read_changes(weir_instance *instance, const weir_batch *batch, weir_read_change *all);
void weir_read_change_free(weir_read_change *read);

// change_value.c

/// A string without its quotes, and any other single value as it is written. Else null.
weir_bytes weir_word_of(const weir_json *value);
bool weir_read_boolean(weir_bytes word, bool *truth);
/// Zeros may follow a point.
bool weir_read_integer(weir_bytes word, int64_t *integer);
/// Sets the field's value, and appends its JSON in the spelling of its type. False if it does not fit.
bool weir_read_typed(weir_bytes type, weir_json *value, weir_row_field *field, weir_buffer *json);
