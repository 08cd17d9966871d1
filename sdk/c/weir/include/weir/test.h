// Helpers for native tests. What they return lives until the program ends. A helper that fails
// ends the program with a message.
#pragma once

#include "../weir.h"
#include "instance.h"

#ifdef __cplusplus
extern "C" {
#endif

/// Ends the test unless the condition holds, and shows the last error.
#define WEIR_CHECK(condition) ((condition) ? (void)0 : weir_test_fail(__FILE__, __LINE__, #condition))

/// Whether a call failed with this kind of error, and with these words in its message.
bool weir_test_failed(int64_t result, weir_error_kind kind, const char *words);

/// A batch of C strings, where NULL is a null value: `WEIR_BATCH("a", NULL, "c")`. Its split is
/// `test`, and its first number is 0. A test may change both.
#define WEIR_BATCH(...)                                  \
    weir_test_values((const char *const[]){__VA_ARGS__}, \
                     sizeof((const char *const[]){__VA_ARGS__}) / sizeof(const char *))

/// A record for weir_test_batch. NULL is null.
typedef struct {
    const char *value;
    const char *key;
    int64_t timestamp_ms;
    const char *const *headers; ///< `WEIR_LIST("name=value", "name")`; the second has a null value.
} weir_test_record;

/// Like WEIR_BATCH, with keys, timestamps and headers.
weir_batch *weir_test_batch(const weir_test_record *records, uint32_t count);

/// The setup of a writer of JSON records, for weir_open. The arguments format its config.
WEIR_FORMAT(1) weir_setup *weir_test_setup(const char *config, ...);

/// Sets the columns of all later batches, as a pipeline's `types` do: `WEIR_LIST("id: long key")`.
/// NULL removes them.
void weir_test_types(const char *const *columns);

/// Runs one transaction from begin to commit. Returns the weir_verdict or WEIR_FAILED.
int weir_test_deliver(weir_instance *instance, const char *label, const weir_batch *batch);

/// Gives a deferred sink a part of one batch, with the format and columns of its setup.
int weir_test_send(weir_instance *instance, const char *key, const weir_batch *batch);

/// Makes an empty folder. It is removed with its files when the program ends.
const char *weir_test_folder(void);

/// The contents of the file with the formatted path. They are null if there is no such file.
WEIR_FORMAT(1) weir_bytes weir_test_file(const char *path, ...);

/// Starts a server on `127.0.0.1` or `::1`, and returns its `host:port`. Another thread calls
/// `serve` with the descriptor of each connection in turn, and then closes it.
const char *weir_test_server(const char *ip, void (*serve)(int connection));

/// For `serve`: reads exactly `request`, and then sends `answer`.
void weir_test_expect(int connection, const char *request, const char *answer);

/// Answers weir_http in native tests. It fills the response and returns 0, or it fails.
extern int (*weir_test_http)(const weir_request *request, weir_response *response);

// The functions behind the macros.
_Noreturn void weir_test_fail(const char *file, int line, const char *condition);
weir_batch *weir_test_values(const char *const *values, uint32_t count);

#ifdef __cplusplus
}
#endif
