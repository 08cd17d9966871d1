// Errors. A function reports one by returning WEIR_FAILED, with the details in weir_last_error.
#pragma once

#include "bytes.h"

#ifdef __cplusplus
extern "C" {
#endif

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

/// What a sink knows beyond the kind of an error. The contract says what the host does then.
typedef enum {
    WEIR_NO_CAUSE,
    WEIR_CAUSE_LOCK_CONFLICT,   ///< A deadlock, or a long wait for a lock.
    WEIR_CAUSE_EPOCH_TOO_LARGE, ///< The transaction has met a limit.
    WEIR_CAUSE_NEW_COLUMNS,     ///< The table must change first.
    WEIR_CAUSE_ANSWER_LOST,     ///< The request of this `send` may have arrived.
    WEIR_CAUSE_STORED_NOTHING,  ///< This `send` has surely stored no record.
    WEIR_CAUSE_PARTLY_STORED,   ///< A repeat of this `send` would double records.
    WEIR_CAUSE_UNKNOWN,         ///< The target may hold the part, and may have forgotten its key.
    WEIR_CAUSE_DATA_LOST,       ///< Records that the target has confirmed are gone.
} weir_cause;

typedef struct {
    weir_error_kind kind;
    char message[2048];      ///< For people. Keep credentials out of it.
    char code[128];          ///< The target's own, such as a SQLSTATE or an HTTP status.
    uint32_t retry_after_ms; ///< 0 leaves the time of a retry to the host.
    const char *file;        ///< Where the sink's code met the error, or NULL.
    int line;
    weir_cause cause;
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

/// Adds a cause to the last error. Returns WEIR_FAILED.
int weir_with_cause(weir_cause cause);

/// Puts words before the last error's message, and keeps its kind, code and cause. Returns WEIR_FAILED.
WEIR_FORMAT(1) int weir_with_context(const char *format, ...);

// The functions behind the macros.
WEIR_FORMAT(4) int weir_fail_at(const char *file, int line, weir_error_kind kind, const char *format, ...);
WEIR_FORMAT(3) int weir_fail_errno_at(const char *file, int line, const char *format, ...);
int weir_pass_on(const char *file, int line, int64_t result, const char *call);

#ifdef __cplusplus
}
#endif
