// Byte strings, buffers and lists of strings. A function that runs out of memory ends the instance.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifdef __cplusplus
extern "C" {
#endif

/// Lets the compiler check a function's format like that of printf.
#define WEIR_FORMAT(position) __attribute__((format(printf, position, (position) + 1)))

#ifndef __cplusplus
/// An array of strings that ends in NULL. It lives as long as the enclosing block or file.
#define WEIR_LIST(...) ((const char *const[]){__VA_ARGS__, NULL})
#else
/// In C++, the strings must be constants, and the array lives for ever.
#define WEIR_LIST(...)                                            \
    [] {                                                          \
        static const char *const list[] = {__VA_ARGS__, nullptr}; \
        return list;                                              \
    }()
#endif

/// Borrowed bytes, without a terminating zero. `data` is NULL for a null value.
typedef struct {
    const char *data;
    size_t size;
} weir_bytes;

/// Borrows a C string. NULL gives a null value.
static inline weir_bytes weir_text(const char *text) { return (weir_bytes){text, text ? strlen(text) : 0}; }

/// A null value equals no text.
static inline bool weir_equals(weir_bytes bytes, const char *text) {
    return bytes.data && bytes.size == strlen(text) && memcmp(bytes.data, text, bytes.size) == 0;
}

/// Growing bytes. Start with `{0}`. After any append, `data` is also a C string.
typedef struct {
    char *data;
    size_t size;
    size_t capacity;
} weir_buffer;

/// Makes room for `more` bytes and a terminating zero. Returns the end of the contents.
char *weir_reserve(weir_buffer *buffer, size_t more);

/// Adds `size` bytes, and returns them for the caller to fill.
static inline char *weir_extend(weir_buffer *buffer, size_t size) {
    char *end = size < buffer->capacity - buffer->size ? buffer->data + buffer->size : weir_reserve(buffer, size);
    buffer->size += size;
    end[size] = '\0';
    return end;
}

/// `data` must lie outside of the buffer. It may be NULL if `size` is 0.
static inline void weir_append(weir_buffer *buffer, const void *data, size_t size) {
    char *end = weir_extend(buffer, size);
    if (size > 0) memcpy(end, data, size);
}

/// Appends a number in decimal, several times faster than weir_printf.
void weir_append_number(weir_buffer *buffer, uint64_t number);

/// Appends formatted text of any length.
WEIR_FORMAT(2) void weir_printf(weir_buffer *buffer, const char *format, ...);

/// Empties the buffer, and keeps its memory.
static inline void weir_clear(weir_buffer *buffer) {
    buffer->size = 0;
    weir_extend(buffer, 0);
}

/// Borrows the contents until the next change. The result is never null.
static inline weir_bytes weir_contents(const weir_buffer *buffer) {
    return (weir_bytes){buffer->data ? buffer->data : "", buffer->size};
}

/// Leaves an empty buffer that can be used again.
void weir_buffer_free(weir_buffer *buffer);

/// A list that owns its strings. Start with `{0}`. Unless `items` is NULL, it ends in NULL.
typedef struct {
    const char **items;
    size_t count;
} weir_strings;

/// Adds one formatted string.
WEIR_FORMAT(2) void weir_strings_add(weir_strings *strings, const char *format, ...);

/// Leaves an empty list that can be used again.
void weir_strings_free(weir_strings *strings);

#ifdef __cplusplus
}
#endif
