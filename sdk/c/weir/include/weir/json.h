// A strict reader for JSON (RFC 8259), and quoting for JSON strings.
#pragma once

#include "bytes.h"

#ifdef __cplusplus
extern "C" {
#endif

/// How deep arrays and objects may be nested.
#define WEIR_JSON_DEPTH 128

typedef enum {
    WEIR_JSON_NULL,
    WEIR_JSON_FALSE,
    WEIR_JSON_TRUE,
    WEIR_JSON_NUMBER,
    WEIR_JSON_STRING,
    WEIR_JSON_ARRAY,
    WEIR_JSON_OBJECT,
} weir_json_type;

/// A value in a tree. `key` and `text` end in a zero byte, but `\u0000` can put one inside, too.
typedef struct weir_json {
    weir_json_type type;
    weir_bytes key;          ///< The name of an object's member, else null.
    weir_bytes text;         ///< A string without its escapes, or a number as it was written, else null.
    struct weir_json *first; ///< The first element of an array, or member of an object.
    struct weir_json *next;  ///< The following element or member.
} weir_json;

/// Returns NULL unless the text is one JSON value in UTF-8. The tree has its own copy of the text.
weir_json *weir_json_parse(weir_bytes text);

/// Takes a result of weir_json_parse, or NULL.
void weir_json_free(weir_json *tree);

/// The last member with this name. Returns NULL if there is none, or if `object` is no object.
const weir_json *weir_json_get(const weir_json *object, const char *key);

/// Returns false unless `value` is a whole number that fits. Forms such as `1.0` and `1e3` count
/// below 2^53.
bool weir_json_integer(const weir_json *value, int64_t *integer);

/// Appends a JSON string with its quotes, or `null`. Bytes that are not UTF-8 become U+FFFD.
void weir_append_json(weir_buffer *buffer, weir_bytes text);

#ifdef __cplusplus
}
#endif
