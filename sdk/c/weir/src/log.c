#include <stdio.h>
#include <stdlib.h>

#include "internal.h"

// The host cuts longer lines. A fixed buffer also works when memory has run out.
#define LINE_BYTES 8192

__attribute__((format(printf, 2, 0))) static void log_line(const char *prefix, const char *format, va_list arguments) {
    char line[LINE_BYTES];
    const size_t start = strlen(prefix);
    memcpy(line, prefix, start + 1);
    (void)vsnprintf(line + start, sizeof line - start, format, arguments);
    size_t size = 0;
    for (; line[size]; size++) {
        if (line[size] == '\n' || line[size] == '\r') line[size] = ' ';
    }
    line[size] = '\n';
    (void)fwrite(line, 1, size + 1, stderr);
}

void weir_info(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    log_line("", format, arguments);
    va_end(arguments);
}

void weir_warn(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    log_line("warning: ", format, arguments);
    va_end(arguments);
}

void weir_panic(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    log_line("", format, arguments);
    va_end(arguments);
    abort();
}
