// Answers with what the SDK has told it, for the engine's tests.
#include <inttypes.h>
#include <weir.h>

struct weir_sink {
    weir_buffer text;
};

static const char *word(bool flag) { return flag ? "true" : "false"; }

static int open_sink(weir_sink *sink, const weir_setup *setup, weir_profile *profile) {
    (void)sink;
    weir_printf(&profile->target, "%s %s %s", setup->unordered ? setup->unordered : "", word(setup->updates),
                word(setup->replay));
    profile->gaps = true;
    profile->max_transaction_records = 100;
    profile->max_transaction_bytes = 2000;
    profile->max_part_bytes = 30000;
    return 0;
}

static int do_nothing(weir_sink *sink, weir_transaction transaction) {
    (void)sink, (void)transaction;
    return 0;
}

static int invoke(weir_sink *sink, const char *label, const weir_batch *batch) {
    (void)label;
    for (uint32_t i = 0; i < batch->count; i++) {
        weir_clear(&sink->text);
        weir_append_id(&sink->text, batch, i);
        weir_reject(batch, i, "%s %" PRIu64 " %s", sink->text.data, weir_record_number(batch, i),
                    word(weir_in_repair()));
    }
    return 0;
}

static int precommit(weir_sink *sink, const char *label, weir_prepared *prepared) {
    (void)sink, (void)label, (void)prepared;
    return 0;
}

static int commit(weir_sink *sink, weir_transaction transaction, weir_bytes handle) {
    static const weir_cause causes[] = {
        WEIR_CAUSE_LOCK_CONFLICT,  WEIR_CAUSE_EPOCH_TOO_LARGE, WEIR_CAUSE_NEW_COLUMNS, WEIR_CAUSE_ANSWER_LOST,
        WEIR_CAUSE_STORED_NOTHING, WEIR_CAUSE_PARTLY_STORED,   WEIR_CAUSE_UNKNOWN,     WEIR_CAUSE_DATA_LOST,
    };
    (void)sink, (void)transaction;
    weir_fail(WEIR_REFUSED, "asked to");
    weir_with_cause(causes[(uint8_t)handle.data[0]]);
    return weir_with_context("context");
}

static int commit_all(weir_sink *sink, const weir_decided *all, size_t count, weir_verdict *verdicts) {
    for (size_t i = 0; i < count; i++) {
        weir_clear(&sink->text);
        weir_printf(&sink->text, "%s %" PRIu64, all[i].transaction.label, all[i].transaction.epoch);
        verdicts[i] = weir_equals(all[i].handle, sink->text.data) ? WEIR_COMMITTED : WEIR_LOST;
    }
    return 0;
}

const weir_plugin weir_export = {
    .name = "mirror-c",
    .summary = "Answers with what it was told.",
    .size = sizeof(weir_sink),
    .open = open_sink,
    .bare = {WEIR_EXACTLY_ONCE, WEIR_LIST("f"), do_nothing, invoke, precommit, commit, do_nothing},
    .commit_all = commit_all,
    .schema_hints = WEIR_LIST("\"x-weir-needs-fields\": true"),
};
