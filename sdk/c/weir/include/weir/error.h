// Errors. A function reports one by returning WEIR_FAILED, with the details in weir_last_error.
#pragma once

#include "bytes.h"

/// The result of a failed function. It differs from the -1 of the C library.
#define WEIR_FAILED (-1000)

/// Says who must act.
typedef enum {
    WEIR_UNAVAILABLE, ///< The target is unreachable or failing for now. The host retries.
    WEIR_REFUSED,     ///< The operator must change the config, the credentials, a grant or the target.
    WEIR_BAD_DATA,    ///< Some records are invalid, and the target does not say which.
    WEIR_CONFLICT,    ///< `begin` found the label taken, or `abort` found it committed.
    WEIR_BROKEN,      ///< The plugin has a bug.
} weir_error_kind;

typedef struct {
    weir_error_kind kind;
    char message[2048];      ///< For people. Keep credentials out of it.
    char code[128];          ///< The target's own, such as a SQLSTATE or an HTTP status.
    uint32_t retry_after_ms; ///< 0 leaves the time of a retry to the host.
    const char *file;        ///< Where the sink's code met the error, or NULL.
    int line;
} weir_error;

/// The most recent error, like errno.
extern weir_error weir_last_error;

/// `return weir_fail(WEIR_REFUSED, "no table %s", name);` reports an error with its file and line.
#define weir_fail(kind, ...) weir_fail_at(__FILE__, __LINE__, kind, __VA_ARGS__)

/// Like weir_fail, but takes the kind from errno, and adds errno's text to the message.
#define weir_fail_errno(...) weir_fail_errno_at(__FILE__, __LINE__, __VA_ARGS__)

/// Returns WEIR_FAILED from the current function if `call` gives a negative number. The call may
/// be one of the SDK, of the sink, or one of the C library that returns -1 and sets errno.
#define WEIR_TRY(call)                                                                    \
    do {                                                                                  \
        const int64_t weir_result = (call);                                               \
        if (weir_result < 0) return weir_pass_on(__FILE__, __LINE__, weir_result, #call); \
    } while (0)

/// Adds the target's code and a delay for the retry to the last error. Returns WEIR_FAILED.
int weir_with_code(const char *code, uint32_t retry_after_ms);

// The functions behind the macros.
WEIR_FORMAT(4) int weir_fail_at(const char *file, int line, weir_error_kind kind, const char *format, ...);
WEIR_FORMAT(3) int weir_fail_errno_at(const char *file, int line, const char *format, ...);
int weir_pass_on(const char *file, int line, int64_t result, const char *call);
