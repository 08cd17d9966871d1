// What the SDK's files share. Sinks do not include it.
#pragma once

#include <stdarg.h>

#include "weir.h"
#include "weir/instance.h"

/// An error of the SDK. It has no place until a WEIR_TRY in the sink passes it on.
#define FAIL(kind, ...) (weir_fail_at(NULL, 0, kind, __VA_ARGS__), WEIR_FAILED)

/// Passes a failure on, without a place.
#define TRY(call)                           \
    do {                                    \
        if ((call) < 0) return WEIR_FAILED; \
    } while (0)

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static inline uint64_t weir_min(uint64_t a, uint64_t b) { return a < b ? a : b; }

// bytes.c

/// Zeroed memory. Never NULL.
void *weir_allocate(size_t count, size_t size);
/// Like realloc. Never NULL.
void *weir_resize(void *memory, size_t size);
/// Orders byte strings, like strcmp.
int weir_compare(weir_bytes one, weir_bytes other);
/// A new C string with these bytes.
char *weir_copy(weir_bytes bytes);
__attribute__((format(printf, 2, 0))) void weir_vprintf(weir_buffer *buffer, const char *format, va_list arguments);
/// The length of the UTF-8 character at the start of `size` bytes, or 0 if it is invalid.
size_t weir_utf8_length(const char *text, size_t size);

// log.c

/// Logs a mistake that no caller could handle, and ends the instance.
WEIR_FORMAT(1) _Noreturn void weir_panic(const char *format, ...);

// error.c

/// Checks the result of the sink's function `name`. Any failure becomes WEIR_FAILED, with an error.
int64_t weir_checked(int64_t result, const char *name);
/// Appends the last error's message and place.
void weir_append_error(weir_buffer *buffer);

// batch.c

void weir_rejections_free(weir_rejections *rejections);

// changes.c and change_reader.c

/// Whether the pattern for changes adds this key to the plugin's config.
bool weir_is_key_of_changes(const weir_plugin *plugin, weir_bytes key);
/// Run before and after the sink's `open`.
int weir_changes_check(const weir_instance *instance);
void weir_changes_opened(weir_instance *instance);

// config.c

/// Fills the sink's members from the setup's config.
int weir_config_read(weir_instance *instance);
void weir_config_free(weir_instance *instance);
/// The plugin's fields, never NULL. The last has no key.
const weir_field *weir_fields(const weir_plugin *plugin);
static inline bool weir_has_range(const weir_field *field) { return field->range.min != 0 || field->range.max != 0; }
/// Appends a field's default as JSON. Ends the instance if it does not fit the field.
void weir_append_default(weir_buffer *buffer, const weir_field *field);

// deadline.c. A deadline is a time of the monotonic clock, in milliseconds.

/// Notes that a call of the host begins or ends.
void weir_call_begins(uint32_t limit_ms);
void weir_call_ends(void);
/// The earlier of the time-out, unless it is 0, and the time that this call has for the network.
uint64_t weir_deadline(uint32_t timeout_ms);
uint32_t weir_ms_until(uint64_t deadline);
/// The end of the first of `parts` equal parts of the time that is left.
uint64_t weir_deadline_share(uint64_t deadline, int parts);

// deferred.c

/// Joins the runs into the part's batch, and calls the sink's `send` unless they are empty.
int weir_send_joined(weir_instance *instance, const char *key, weir_part part, const weir_batch *runs, size_t count);

// pattern.c

/// Turns the calls of the contract into those of the sink. The deferred pattern has none of them.
typedef struct {
    weir_guarantee guarantee;
    const char *const *handle_formats;
    uint32_t settle_ms;
    int (*begin)(weir_instance *instance, weir_transaction transaction);
    int (*invoke)(weir_instance *instance, const char *label, const weir_batch *batch);
    int (*precommit)(weir_instance *instance, const char *label);
    int (*commit)(weir_instance *instance, weir_transaction transaction, weir_bytes handle);
    int (*abort)(weir_instance *instance, weir_transaction transaction);
} weir_pattern;

/// Ends the instance if the plugin's definition is incomplete.
weir_pattern weir_pattern_of(const weir_plugin *plugin);

weir_pattern weir_staged_pattern(const weir_plugin *plugin);
weir_pattern weir_direct_pattern(weir_guarantee guarantee);
weir_pattern weir_changes_pattern(const weir_plugin *plugin);
weir_pattern weir_bare_pattern(const weir_plugin *plugin);

/// Ends the instance unless this member of `plugin` is set.
#define REQUIRE(member) ((plugin->member) ? (void)0 : weir_panic("weir_export lacks `.%s`; add it", #member))
