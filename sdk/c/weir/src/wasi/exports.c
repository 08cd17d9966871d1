// Exports `weir_export` as one of the two interfaces. A module's exports are fixed before its code
// can run, so build.mk chooses.
#include <stdio.h>

#include "types.h"

#ifdef WEIR_EXPORT_SENDER
#define INTERFACE "weir:deferred/sender@0.2.0"
#define IS_SENDER true
#define MISMATCH "weir_export lacks `.deferred.send`; remove `PATTERN := deferred` from the Makefile"
#else
#define INTERFACE "weir:sink/sink@0.3.0"
#define IS_SENDER false
#define MISMATCH "weir_export has `.deferred.send`; add `PATTERN := deferred` to the Makefile"
#endif

#ifdef WEIR_EXPORT_TABLE
#define IS_TABLE true
#else
#define IS_TABLE false
#endif

/// Starts the definition of an export. The host calls its `cabi_post_` function after it has read
/// the answer.
#define EXPORT_AS(name, full_name)                                                              \
    __attribute__((export_name("cabi_post_" full_name))) void weir_after_##name(void *answer) { \
        (void)answer;                                                                           \
        weir_release(NULL);                                                                     \
    }                                                                                           \
    __attribute__((export_name(full_name)))
#define EXPORT(name) EXPORT_AS(name, INTERFACE "#" #name)

static weir_instance instance;

// The host would trap on a string that is not UTF-8.
static weir_bytes lend_utf8(weir_bytes bytes) {
    char *copy = weir_lend_text(bytes.data, bytes.size);
    for (size_t at = 0; at < bytes.size;) {
        const size_t length = weir_utf8_length(copy + at, bytes.size - at);
        if (length == 0) copy[at++] = '?';
        at += length;
    }
    return (weir_bytes){copy, bytes.size};
}

static weir_bytes lend_string(const char *text) { return lend_utf8(weir_text(text)); }

static abi_list lend_strings(const char *const *texts) {
    size_t count = 0;
    while (texts && texts[count]) count++;
    weir_bytes *strings = weir_lend(count * sizeof *strings);
    for (size_t i = 0; i < count; i++) strings[i] = lend_string(texts[i]);
    return (abi_list){strings, count};
}

// Returns an empty success, or the last error.
static abi_answer *answer_for(int result) {
    abi_answer *answer = weir_lend(sizeof *answer);
    *answer = (abi_answer){.failed = result < 0};
    if (result >= 0) return answer;
    weir_buffer message = {0};
    weir_append_error(&message);
    answer->error = (abi_error){
        .kind = (uint8_t)weir_last_error.kind,
        .message = lend_string(message.data),
        .code = lend_string(weir_last_error.code),
        .retry_after_ms = weir_last_error.retry_after_ms,
        .has_cause = weir_last_error.cause != WEIR_NO_CAUSE,
        .cause = (uint8_t)(weir_last_error.cause - 1),
    };
    weir_buffer_free(&message);
    return answer;
}

static abi_list lend_needs(const weir_need *needs) {
    abi_need *items = weir_lend(WEIR_MAX_NEEDS * sizeof *items);
    size_t count = 0;
    for (; count < WEIR_MAX_NEEDS && needs[count].name; count++) {
        items[count] = (abi_need){lend_string(needs[count].name), lend_string(needs[count].why)};
    }
    return (abi_list){items, count};
}

EXPORT(describe) abi_description *weir_export_describe(void) {
    const weir_plugin *plugin = &weir_export;
    const weir_pattern pattern = weir_pattern_of(plugin);
    if ((plugin->deferred.send != NULL) != IS_SENDER) weir_panic(MISMATCH);
    if (plugin->table.write && !IS_TABLE)
        weir_panic("weir_export has `.table.write`; add `PATTERN := table` to the Makefile");
    if (!plugin->table.write && IS_TABLE)
        weir_panic("weir_export lacks `.table.write`; remove `PATTERN := table` from the Makefile");
    weir_buffer schema = {0};
    weir_append_schema(&schema, plugin);
    abi_description *description = weir_lend(sizeof *description);
    *description = (abi_description){
        .name = lend_string(plugin->name),
        .version = lend_string(plugin->version ? plugin->version : "0.1.0"),
        .summary = lend_string(plugin->summary),
        .documentation = lend_string(plugin->documentation ? plugin->documentation : plugin->summary),
        .config_schema = lend_string(schema.data),
        .guarantee = (uint8_t)pattern.guarantee,
        .handle_formats = lend_strings(pattern.handle_formats),
        .needs = lend_needs(plugin->needs),
    };
    weir_buffer_free(&schema);
    return description;
}

static abi_profile lend_profile(const weir_profile *profile) {
    return (abi_profile){
        .target = lend_string(profile->target.data),
        .ends = profile->ends,
        .keys = profile->keys,
        .timestamps = profile->timestamps,
        .headers = profile->headers,
        .max_batch_bytes = profile->max_batch_bytes,
        .max_batch_records = profile->max_batch_records,
        .prepared_lifetime_s = {profile->prepared_lifetime_s != WEIR_FOREVER, profile->prepared_lifetime_s},
        .settle_ms = profile->settle_ms,
        .also_known_as = lend_strings(profile->also_known_as.items),
        .labels_kept_s = {profile->labels_kept_s != WEIR_FOREVER, profile->labels_kept_s},
        .gaps = profile->gaps,
        .joint_commit = weir_export.commit_all != NULL,
        .max_transaction_records = profile->max_transaction_records,
        .max_transaction_bytes = profile->max_transaction_bytes,
        .max_part_bytes = profile->max_part_bytes,
    };
}

static weir_strings lift_strings(const weir_bytes *texts, size_t count) {
    weir_strings strings = {0};
    for (size_t i = 0; i < count; i++) weir_strings_add(&strings, "%.*s", (int)texts[i].size, texts[i].data);
    return strings;
}

static weir_batch lift_batch(const abi_batch *batch) {
    return (weir_batch){
        .split = batch->split,
        .first = batch->first,
        .count = batch->count,
        .line_feeds = batch->line_feeds,
        .values = batch->values,
        .keys = batch->has_keys ? &batch->keys : NULL,
        .timestamps = batch->has_timestamps ? batch->timestamps.items : NULL,
        .headers = batch->has_headers ? &batch->headers : NULL,
        .numbers = batch->numbers.count > 0 ? batch->numbers.items : NULL,
    };
}

EXPORT(open) abi_answer *weir_export_open(const abi_setup *given) {
    // Otherwise the output of printf would wait in a buffer, and be lost with the instance.
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    weir_setup *setup = weir_allocate(1, sizeof *setup);
    *setup = (weir_setup){
        .pipeline = weir_copy(given->pipeline),
        .sink = weir_copy(given->sink),
        .lane = given->lane,
        .lanes = given->lanes,
        .role = given->role,
        .format = given->input.format,
        .columns = lift_strings(given->input.columns.items, given->input.columns.count),
        .config = weir_copy(given->config),
        .call_limit_ms = given->call_limit_ms,
        .unordered = given->unordered.size > 0 ? weir_copy(given->unordered) : NULL,
        .updates = given->updates,
        .replay = given->replay,
    };
    abi_answer *answer = answer_for(weir_open(&instance, &weir_export, setup));
    if (!answer->failed) answer->profile = lend_profile(&instance.profile);
    return answer;
}

#ifdef WEIR_EXPORT_SENDER

EXPORT(send)
abi_answer *weir_export_send(const char *key, size_t key_size, weir_format format, const weir_bytes *columns,
                             size_t column_count, const abi_batch *part, size_t count, bool was_sent,
                             uint32_t sent_before_s) {
    weir_batch *runs = weir_lend(count * sizeof *runs);
    for (size_t i = 0; i < count; i++) runs[i] = lift_batch(&part[i]);
    weir_input input = {format, lift_strings(columns, column_count)};
    key = weir_lend_text(key, key_size);
    const int result = was_sent ? weir_send_again(&instance, key, input, runs, count, sent_before_s)
                                : weir_send(&instance, key, input, runs, count);
    weir_strings_free(&input.columns);
    return answer_for(result);
}

#else

EXPORT(begin) abi_answer *weir_export_begin(const char *label, size_t size, uint64_t epoch, bool is_repair) {
    const weir_transaction transaction = {weir_lend_text(label, size), epoch};
    return answer_for(is_repair ? weir_begin_repair(&instance, transaction) : weir_begin(&instance, transaction));
}

static abi_answer *answer_with_rejections(int result) {
    abi_answer *answer = answer_for(result);
    if (answer->failed) return answer;
    const weir_rejections *rejected = &instance.rejections;
    abi_rejection *items = weir_lend(rejected->count * sizeof *items);
    for (size_t i = 0; i < rejected->count; i++) {
        items[i] = (abi_rejection){rejected->items[i].index, lend_string(rejected->items[i].reason)};
    }
    answer->rejections = (abi_list){items, rejected->count};
    return answer;
}

EXPORT(invoke) abi_answer *weir_export_invoke(const abi_invocation *call) {
    const weir_batch batch = lift_batch(&call->batch);
    return answer_with_rejections(weir_invoke(&instance, weir_lend_text(call->label.data, call->label.size), &batch));
}

EXPORT(precommit) abi_answer *weir_export_precommit(const char *label, size_t size) {
    abi_answer *answer = answer_for(weir_precommit(&instance, weir_lend_text(label, size)));
    if (answer->failed) return answer;
    const int64_t records = instance.prepared.records;
    answer->prepared.handle = weir_contents(&instance.prepared.handle);
    answer->prepared.records = (abi_optional){records >= 0 && records <= UINT32_MAX, (uint32_t)records};
    return answer;
}

EXPORT(commit)
abi_answer *weir_export_commit(const char *label, size_t size, uint64_t epoch, const char *handle_data,
                               size_t handle_size) {
    const weir_transaction transaction = {weir_lend_text(label, size), epoch};
    const int verdict = weir_commit(&instance, transaction, (weir_bytes){handle_data, handle_size});
    abi_answer *answer = answer_for(verdict);
    if (!answer->failed) answer->verdict = (uint8_t)verdict;
    return answer;
}

EXPORT_AS(commit_all, "weir:sink/joint@0.3.0#commit-all")
abi_answer *weir_export_commit_all(const abi_decided *given, size_t count) {
    weir_decided *all = weir_lend(count * sizeof *all);
    for (size_t i = 0; i < count; i++) {
        all[i] =
            (weir_decided){{weir_lend_text(given[i].label.data, given[i].label.size), given[i].epoch}, given[i].handle};
    }
    weir_verdict *verdicts = weir_lend(count * sizeof *verdicts);
    abi_answer *answer = answer_for(weir_commit_all(&instance, all, count, verdicts));
    if (answer->failed) return answer;
    uint8_t *items = weir_lend(count);
    for (size_t i = 0; i < count; i++) items[i] = (uint8_t)verdicts[i];
    answer->verdicts = (abi_list){items, count};
    return answer;
}

EXPORT(abort) abi_answer *weir_export_abort(const char *label, size_t size, uint64_t epoch) {
    return answer_for(weir_abort(&instance, (weir_transaction){weir_lend_text(label, size), epoch}));
}

#endif

#ifdef WEIR_EXPORT_TABLE
#include "table_exports.h"
#endif
