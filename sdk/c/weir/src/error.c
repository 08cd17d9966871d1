#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "internal.h"

weir_error weir_last_error;

// The new error is built aside, because the arguments may point into the last one.
__attribute__((format(printf, 4, 0))) static void set_error(const char *file, int line, weir_error_kind kind,
                                                            const char *format, va_list arguments) {
    weir_error error = {.kind = (unsigned)kind <= WEIR_BROKEN ? kind : WEIR_BROKEN, .file = file, .line = line};
    (void)vsnprintf(error.message, sizeof error.message, format, arguments);
    if (!error.message[0]) (void)snprintf(error.message, sizeof error.message, "the sink gave no reason");
    weir_last_error = error;
}

int weir_fail_at(const char *file, int line, weir_error_kind kind, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    set_error(file, line, kind, format, arguments);
    va_end(arguments);
    return WEIR_FAILED;
}

// Only the operator can mend paths and permissions. A full disk may be temporary.
static weir_error_kind kind_of(int number) {
    switch (number) {
    case EACCES:
    case EISDIR:
    case ENAMETOOLONG:
    case ENOENT:
    case ENOTDIR:
    case EPERM:
    case EROFS:
#ifdef __wasi__
    case ENOTCAPABLE:
#endif
        return WEIR_REFUSED;
    default: return WEIR_UNAVAILABLE;
    }
}

int weir_fail_errno_at(const char *file, int line, const char *format, ...) {
    const int number = errno;
    va_list arguments;
    va_start(arguments, format);
    set_error(file, line, kind_of(number), format, arguments);
    va_end(arguments);
    return weir_fail_at(file, line, weir_last_error.kind, "%s: %s", weir_last_error.message, strerror(number));
}

int weir_with_code(const char *code, uint32_t retry_after_ms) {
    if (code != weir_last_error.code) {
        (void)snprintf(weir_last_error.code, sizeof weir_last_error.code, "%s", code ? code : "");
    }
    weir_last_error.retry_after_ms = retry_after_ms;
    return WEIR_FAILED;
}

int weir_with_cause(weir_cause cause) {
    assert((unsigned)cause <= WEIR_CAUSE_DATA_LOST);
    weir_last_error.cause = cause;
    return WEIR_FAILED;
}

int weir_with_context(const char *format, ...) {
    weir_buffer message = {0};
    va_list arguments;
    va_start(arguments, format);
    weir_vprintf(&message, format, arguments);
    va_end(arguments);
    weir_printf(&message, ": %s", weir_last_error.message);
    (void)snprintf(weir_last_error.message, sizeof weir_last_error.message, "%s", message.data);
    weir_buffer_free(&message);
    return WEIR_FAILED;
}

int weir_pass_on(const char *file, int line, int64_t result, const char *call) {
    if (result == -1) return weir_fail_errno_at(file, line, "%s", call);
    if (result != WEIR_FAILED) return weir_fail_at(file, line, WEIR_BROKEN, "%s returned %" PRId64, call, result);
    if (!weir_last_error.file) {
        weir_last_error.file = file;
        weir_last_error.line = line;
    }
    return WEIR_FAILED;
}

int64_t weir_checked(int64_t result, const char *name) {
    if (result >= 0 || (result == WEIR_FAILED && weir_last_error.message[0])) return result;
    return FAIL(WEIR_BROKEN, "`%s` returned %" PRId64 " without an error; return the result of weir_fail", name,
                result);
}

void weir_append_error(weir_buffer *buffer) {
    weir_printf(buffer, "%s", weir_last_error.message);
    if (weir_last_error.file) weir_printf(buffer, " (%s:%d)", weir_last_error.file, weir_last_error.line);
}
