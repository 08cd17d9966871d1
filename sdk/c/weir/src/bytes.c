#include <stdio.h>
#include <stdlib.h>

#include "internal.h"

// The allocator rounds sizes up to a power of two, after it has added its own header.
#define ALLOCATOR_OVERHEAD 64

void *weir_allocate(size_t count, size_t size) {
    void *memory = calloc(count > 0 ? count : 1, size);
    if (!memory) weir_panic("out of memory");
    return memory;
}

void *weir_resize(void *memory, size_t size) {
    void *resized = realloc(memory, size);
    if (!resized) weir_panic("out of memory");
    return resized;
}

char *weir_copy(weir_bytes bytes) {
    char *copy = weir_allocate(bytes.size + 1, 1);
    if (bytes.size > 0) memcpy(copy, bytes.data, bytes.size);
    return copy;
}

char *weir_reserve(weir_buffer *buffer, size_t more) {
    if (more >= buffer->capacity - buffer->size) {
        if (more > SIZE_MAX / 4 || buffer->size > SIZE_MAX / 8) weir_panic("out of memory");
        size_t block = 256;
        while (block - ALLOCATOR_OVERHEAD <= buffer->size + more) block *= 2;
        buffer->capacity = block - ALLOCATOR_OVERHEAD;
        buffer->data = weir_resize(buffer->data, buffer->capacity);
        buffer->data[buffer->size] = '\0';
    }
    return buffer->data + buffer->size;
}

void weir_append_number(weir_buffer *buffer, uint64_t number) {
    size_t digits = 1;
    for (uint64_t rest = number; rest >= 10; rest /= 10) digits++;
    char *text = weir_extend(buffer, digits);
    for (; digits > 0; number /= 10) text[--digits] = (char)('0' + (number % 10));
}

void weir_vprintf(weir_buffer *buffer, const char *format, va_list arguments) {
    va_list again;
    va_copy(again, arguments);
    char *end = weir_reserve(buffer, 0);
    const size_t room = buffer->capacity - buffer->size;
    const int size = vsnprintf(end, room, format, arguments);
    if (size < 0) weir_panic("cannot format \"%s\"", format);
    if ((size_t)size >= room) (void)vsnprintf(weir_reserve(buffer, (size_t)size), (size_t)size + 1, format, again);
    buffer->size += (size_t)size;
    va_end(again);
}

void weir_printf(weir_buffer *buffer, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    weir_vprintf(buffer, format, arguments);
    va_end(arguments);
}

void weir_buffer_free(weir_buffer *buffer) {
    free(buffer->data);
    *buffer = (weir_buffer){0};
}

void weir_strings_add(weir_strings *strings, const char *format, ...) {
    weir_buffer text = {0};
    va_list arguments;
    va_start(arguments, format);
    weir_vprintf(&text, format, arguments);
    va_end(arguments);
    strings->items = (const char **)weir_resize((void *)strings->items, (strings->count + 2) * sizeof(char *));
    strings->items[strings->count++] = text.data;
    strings->items[strings->count] = NULL;
}

void weir_strings_free(weir_strings *strings) {
    for (size_t i = 0; i < strings->count; i++) free((void *)strings->items[i]);
    free((void *)strings->items);
    *strings = (weir_strings){0};
}

size_t weir_utf8_length(const char *text, size_t size) {
    static const uint32_t smallest[] = {0, 0, 0x80, 0x800, 0x10000};
    const uint8_t *bytes = (const uint8_t *)text;
    if (bytes[0] < 0x80) return 1;
    size_t length = 0;
    while (bytes[0] & (0x80U >> length)) length++;
    if (length < 2 || length > 4 || length > size) return 0;
    uint32_t point = bytes[0] & (0x7FU >> length);
    for (size_t i = 1; i < length; i++) {
        if ((bytes[i] & 0xC0U) != 0x80) return 0;
        point = (point << 6) | (bytes[i] & 0x3FU);
    }
    const bool is_surrogate = point >= 0xD800 && point <= 0xDFFF;
    return point < smallest[length] || point > 0x10FFFF || is_surrogate ? 0 : length;
}

int weir_compare(weir_bytes one, weir_bytes other) {
    const size_t shared = (size_t)weir_min(one.size, other.size);
    const int order = shared > 0 ? memcmp(one.data, other.data, shared) : 0;
    return order != 0 ? order : (one.size > other.size) - (one.size < other.size);
}
