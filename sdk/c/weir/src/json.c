// Looks into JSON trees, and quotes strings.
#include <errno.h>
#include <stdlib.h>

#include "internal.h"

// From here on, a double no longer tells neighbouring integers apart.
#define EXACT_LIMIT 0x1p53

const weir_json *weir_json_get(const weir_json *object, const char *key) {
    const weir_json *found = NULL;
    for (const weir_json *member = object ? object->first : NULL; member; member = member->next) {
        if (weir_equals(member->key, key)) found = member;
    }
    return found;
}

bool weir_json_integer(const weir_json *value, int64_t *integer) {
    if (!value || value->type != WEIR_JSON_NUMBER) return false;
    errno = 0;
    if (!strpbrk(value->text.data, ".eE")) {
        *integer = strtoll(value->text.data, NULL, 10);
        return errno == 0;
    }
    const double number = strtod(value->text.data, NULL);
    if (errno != 0 || number <= -EXACT_LIMIT || number >= EXACT_LIMIT) return false;
    *integer = (int64_t)number;
    return (double)*integer == number;
}

void weir_append_json(weir_buffer *buffer, weir_bytes text) {
    if (!text.data) {
        weir_append(buffer, "null", 4);
        return;
    }
    weir_append(buffer, "\"", 1);
    size_t copied = 0;
    for (size_t at = 0; at < text.size;) {
        const uint8_t byte = (uint8_t)text.data[at];
        const size_t length = weir_utf8_length(text.data + at, text.size - at);
        if (length > 0 && byte >= ' ' && byte != '"' && byte != '\\') {
            at += length;
            continue;
        }
        weir_append(buffer, text.data + copied, at - copied);
        if (length == 0) {
            weir_append(buffer, "\\ufffd", 6);
        } else if (byte < ' ') {
            weir_printf(buffer, "\\u%04x", byte);
        } else {
            weir_append(buffer, byte == '"' ? "\\\"" : "\\\\", 2);
        }
        copied = ++at;
    }
    weir_append(buffer, text.data + copied, text.size - copied);
    weir_append(buffer, "\"", 1);
}
