// The staged pattern. All of Weir's SDKs follow the same rules, so that their sinks can settle
// each other's transactions.
#include <inttypes.h>

#include "internal.h"

// Any number of this many digits fits into int64_t.
#define COUNT_DIGITS 18

static int64_t count_staged(weir_instance *instance, const char *label) {
    return weir_checked(instance->plugin->staged.staged(instance->sink, label), "staged");
}

static int read_note(weir_instance *instance, const char *label) {
    const int note = (int)weir_checked(instance->plugin->staged.outcome(instance->sink, label), "outcome");
    return note <= WEIR_ABORT ? note : FAIL(WEIR_BROKEN, "`outcome` returned %d, which is no weir_outcome", note);
}

static int settle(weir_instance *instance, const char *label, weir_outcome outcome) {
    return (int)weir_checked(instance->plugin->staged.settle(instance->sink, label, outcome), "settle");
}

static void append_handle(weir_buffer *handle, const char *label, int64_t count) {
    weir_printf(handle, "{\"label\":\"%s\",\"count\":%" PRId64 "}", label, count);
}

// Reads the digits before the last byte. The handle is valid if they give the same handle again.
static int64_t read_handle(weir_bytes handle, const char *label) {
    int64_t count = 0, weight = 1;
    for (size_t back = 2; back <= weir_min(handle.size, COUNT_DIGITS + 1); back++, weight *= 10) {
        const char digit = handle.data[handle.size - back];
        if (digit < '0' || digit > '9') break;
        count += (digit - '0') * weight;
    }
    weir_buffer expected = {0};
    append_handle(&expected, label, count);
    const bool is_valid = weir_equals(handle, expected.data);
    weir_buffer_free(&expected);
    return is_valid ? count : FAIL(WEIR_REFUSED, "the handle is not a `staged/1` handle of %s", label);
}

static int staged_begin(weir_instance *instance, weir_transaction transaction) {
    int64_t traces = read_note(instance, transaction.label);
    if (traces == WEIR_NO_NOTE) traces = count_staged(instance, transaction.label);
    TRY(traces);
    return traces == 0 ? 0 : FAIL(WEIR_CONFLICT, "the target already knows the label %s", transaction.label);
}

static int staged_invoke(weir_instance *instance, const char *label, const weir_batch *batch) {
    if (batch->count == 0) return 0;
    return (int)weir_checked(instance->plugin->staged.stage(instance->sink, label, batch), "stage");
}

static int staged_precommit(weir_instance *instance, const char *label) {
    const int64_t held = count_staged(instance, label);
    TRY(held);
    if (held != instance->taken) {
        return FAIL(WEIR_UNAVAILABLE, "the target holds %" PRId64 " records of %s, but %" PRId64 " were staged", held,
                    label, instance->taken);
    }
    append_handle(&instance->prepared.handle, label, held);
    instance->prepared.records = held;
    return 0;
}

// Another committer may be faster, so only the note says what became of the transaction.
static int decide(weir_instance *instance, const char *label, weir_outcome wish) {
    TRY(settle(instance, label, wish));
    const int note = read_note(instance, label);
    TRY(note);
    if (note == WEIR_NO_NOTE) return FAIL(WEIR_BROKEN, "`outcome` finds no note of %s after `settle`", label);
    if (note == WEIR_ABORT) return WEIR_LOST;
    return wish == WEIR_COMMIT ? WEIR_COMMITTED : WEIR_ALREADY_COMMITTED;
}

static int staged_commit(weir_instance *instance, weir_transaction transaction, weir_bytes handle) {
    const char *label = transaction.label;
    const int64_t count = read_handle(handle, label);
    TRY(count);
    int note = read_note(instance, label);
    TRY(note);
    if (note != WEIR_NO_NOTE) {
        // This removes hidden records that an interrupted `settle` has left.
        TRY(settle(instance, label, (weir_outcome)note));
        return note == WEIR_COMMIT ? WEIR_ALREADY_COMMITTED : WEIR_LOST;
    }
    const int64_t held = count_staged(instance, label);
    TRY(held);
    if (held == 0 && count > 0 && instance->profile.labels_kept_s != WEIR_FOREVER) {
        // Either another committer has just settled it, or its note has expired.
        note = read_note(instance, label);
        TRY(note);
        if (note == WEIR_NO_NOTE) return WEIR_UNKNOWN;
    }
    return decide(instance, label, held == count ? WEIR_COMMIT : WEIR_ABORT);
}

static int staged_abort(weir_instance *instance, weir_transaction transaction) {
    TRY(settle(instance, transaction.label, WEIR_ABORT));
    const int note = read_note(instance, transaction.label);
    TRY(note);
    return note == WEIR_COMMIT ? FAIL(WEIR_CONFLICT, "%s is committed, and cannot be aborted", transaction.label) : 0;
}

weir_pattern weir_staged_pattern(const weir_plugin *plugin) {
    static const char *const formats[] = {"staged/1", NULL};
    REQUIRE(staged.staged);
    REQUIRE(staged.settle);
    REQUIRE(staged.outcome);
    return (weir_pattern){
        .guarantee = WEIR_EXACTLY_ONCE,
        .handle_formats = formats,
        .settle_ms = 1000,
        .begin = staged_begin,
        .invoke = staged_invoke,
        .precommit = staged_precommit,
        .commit = staged_commit,
        .abort = staged_abort,
    };
}
