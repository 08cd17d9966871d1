// Holds the open transaction between calls, and refuses calls that the contract forbids.
#include <stdlib.h>

#include "internal.h"

#define MAX_LABEL 64

// Of the instance that is being called.
static bool in_repair;

bool weir_in_repair(void) { return in_repair; }

// An error of an earlier call must not pass for one of this call.
static void enter(const weir_instance *instance) {
    weir_last_error.message[0] = '\0';
    in_repair = instance->is_repair;
    weir_call_begins(instance->setup->call_limit_ms);
}

// Gives 0 for any success, so that a sink may return a count.
static int leave(int result) {
    weir_call_ends();
    return result < 0 ? WEIR_FAILED : 0;
}

static int check_call(const weir_instance *instance, const char *call, const char *label) {
    if (!instance->sink) return FAIL(WEIR_BROKEN, "%s before a successful open", call);
    if (instance->setup->role == WEIR_PROBE) return FAIL(WEIR_BROKEN, "%s in a probe", call);
    const bool is_deferred = instance->plugin->deferred.send != NULL, is_send = strcmp(call, "send") == 0;
    if (is_deferred != is_send) return FAIL(WEIR_BROKEN, "%s in a sink of another pattern", call);
    const size_t length = strspn(label, "abcdefghijklmnopqrstuvwxyz0123456789-");
    if (length == 0 || length > MAX_LABEL || label[length]) {
        return FAIL(WEIR_BROKEN, "%s of a %s that does not match [a-z0-9-]{1,64}", call, is_send ? "key" : "label");
    }
    return 0;
}

static bool is_open(const weir_instance *instance, const char *label) {
    return weir_equals(weir_contents(&instance->label), label);
}

static int check_open(const weir_instance *instance, const char *call, const char *label) {
    TRY(check_call(instance, call, label));
    return is_open(instance, label) ? 0 : FAIL(WEIR_BROKEN, "%s of %s, which is not open", call, label);
}

static void release(weir_instance *instance) {
    weir_config_free(instance);
    weir_buffer_free(&instance->profile.target);
    weir_strings_free(&instance->profile.also_known_as);
    weir_rejections_free(&instance->rejections);
    weir_buffer_free(&instance->prepared.handle);
    weir_buffer_free(&instance->label);
    weir_buffer_free(&instance->changes.key);
    free(instance->sink);
    *instance = (weir_instance){0};
}

int weir_open(weir_instance *instance, const weir_plugin *plugin, const weir_setup *setup) {
    if (instance->sink) return FAIL(WEIR_BROKEN, "open of an instance that is open");
    *instance = (weir_instance){.plugin = plugin, .setup = setup};
    instance->profile = (weir_profile){
        .ends = true,
        .settle_ms = weir_pattern_of(plugin).settle_ms,
        .prepared_lifetime_s = WEIR_FOREVER,
        .labels_kept_s = WEIR_FOREVER,
    };
    instance->sink = weir_allocate(1, plugin->size);
    if (weir_config_read(instance) < 0 || (plugin->changes.upsert && weir_changes_check(instance) < 0)) {
        release(instance);
        return WEIR_FAILED;
    }
    enter(instance);
    if (leave(plugin->open ? (int)weir_checked(plugin->open(instance->sink, setup, &instance->profile), "open") : 0) <
        0) {
        weir_close(instance);
        return WEIR_FAILED;
    }
    if (plugin->changes.upsert) weir_changes_opened(instance);
    if (instance->profile.target.size == 0) weir_printf(&instance->profile.target, "%s", plugin->name);
    return 0;
}

static int begin(weir_instance *instance, weir_transaction transaction, bool is_repair) {
    TRY(check_call(instance, "begin", transaction.label));
    if (instance->setup->role != WEIR_WRITER) return FAIL(WEIR_BROKEN, "begin in a committer");
    if (instance->label.size > 0) {
        return FAIL(WEIR_BROKEN, "begin of %s while %s is open", transaction.label, instance->label.data);
    }
    instance->is_repair = is_repair;
    enter(instance);
    TRY(leave(weir_pattern_of(instance->plugin).begin(instance, transaction)));
    weir_printf(&instance->label, "%s", transaction.label);
    instance->taken = 0;
    return 0;
}

int weir_begin(weir_instance *instance, weir_transaction transaction) { return begin(instance, transaction, false); }

int weir_begin_repair(weir_instance *instance, weir_transaction transaction) {
    return begin(instance, transaction, true);
}

// Writes `rows`, or else the records of `batch`.
static int write_batch(weir_instance *instance, const char *label, weir_batch batch, const weir_rows *rows) {
    TRY(check_open(instance, "invoke", label));
    const weir_plugin *plugin = instance->plugin;
    if (!rows != !plugin->table.write) return FAIL(WEIR_BROKEN, "a table sink gets rows, and any other sink records");
    weir_rejections_free(&instance->rejections);
    batch.rejections = &instance->rejections;
    enter(instance);
    weir_rows own = rows ? *rows : (weir_rows){0};
    own.batch = &batch;
    const int result = rows ? (int)weir_checked(plugin->table.write(instance->sink, label, &own), "write")
                            : weir_pattern_of(plugin).invoke(instance, label, &batch);
    if (leave(result) < 0) {
        weir_clear(&instance->label);
        return WEIR_FAILED;
    }
    instance->taken += (int64_t)(batch.count - instance->rejections.count);
    return 0;
}

int weir_invoke(weir_instance *instance, const char *label, const weir_batch *batch) {
    return write_batch(instance, label, *batch, NULL);
}

int weir_write(weir_instance *instance, const char *label, const weir_rows *rows) {
    return write_batch(instance, label, (weir_batch){.count = rows->count}, rows);
}

int weir_read_table(weir_instance *instance, weir_definition *table) {
    enter(instance);
    return leave((int)weir_checked(instance->plugin->table.read_table(instance->sink, table), "read_table"));
}

int weir_execute(weir_instance *instance, const char *statement) {
    enter(instance);
    return leave((int)weir_checked(instance->plugin->table.execute(instance->sink, statement), "execute"));
}

int weir_read_rows(weir_instance *instance, const weir_strings *columns, bool is_first, weir_page *page) {
    enter(instance);
    const int result = instance->plugin->table.read_rows(instance->sink, columns, is_first, page);
    TRY(leave((int)weir_checked(result, "read_rows")));
    const bool has_whole_rows = columns->count > 0 && page->count % columns->count == 0;
    return has_whole_rows ? 0 : FAIL(WEIR_BROKEN, "`read_rows` must add a value for each column of each row");
}

int weir_precommit(weir_instance *instance, const char *label) {
    TRY(check_open(instance, "precommit", label));
    weir_clear(&instance->prepared.handle);
    instance->prepared.records = -1;
    enter(instance);
    const int result = weir_pattern_of(instance->plugin).precommit(instance, label);
    weir_clear(&instance->label);
    return leave(result);
}

int weir_commit(weir_instance *instance, weir_transaction transaction, weir_bytes handle) {
    TRY(check_call(instance, "commit", transaction.label));
    enter(instance);
    const int verdict = weir_pattern_of(instance->plugin).commit(instance, transaction, handle);
    TRY(leave(verdict));
    return verdict;
}

int weir_commit_all(weir_instance *instance, const weir_decided *all, size_t count, weir_verdict *verdicts) {
    if (count == 0) return 0;
    for (size_t i = 0; i < count; i++) TRY(check_call(instance, "commit_all", all[i].transaction.label));
    if (!instance->plugin->commit_all) return FAIL(WEIR_BROKEN, "weir_export lacks `.bare.commit_all`");
    // A forgotten verdict must not pass for WEIR_COMMITTED, which is 0.
    memset(verdicts, UINT8_MAX, count * sizeof *verdicts);
    enter(instance);
    TRY(leave((int)weir_checked(instance->plugin->commit_all(instance->sink, all, count, verdicts), "commit_all")));
    for (size_t i = 0; i < count; i++) {
        if ((unsigned)verdicts[i] > WEIR_UNKNOWN) {
            return FAIL(WEIR_BROKEN, "`commit_all` set no weir_verdict for %s", all[i].transaction.label);
        }
    }
    return 0;
}

int weir_abort(weir_instance *instance, weir_transaction transaction) {
    TRY(check_call(instance, "abort", transaction.label));
    enter(instance);
    const int result = weir_pattern_of(instance->plugin).abort(instance, transaction);
    if (is_open(instance, transaction.label)) weir_clear(&instance->label);
    return leave(result);
}

static int send_runs(weir_instance *instance, const char *key, weir_part part, const weir_batch *runs, size_t count) {
    TRY(check_call(instance, "send", key));
    enter(instance);
    return leave(weir_send_joined(instance, key, part, runs, count));
}

int weir_send(weir_instance *instance, const char *key, weir_input input, const weir_batch *runs, size_t count) {
    return send_runs(instance, key, (weir_part){.input = input}, runs, count);
}

int weir_send_again(weir_instance *instance, const char *key, weir_input input, const weir_batch *runs, size_t count,
                    uint32_t sent_before_s) {
    return send_runs(instance, key, (weir_part){.input = input, .sent_before_s = &sent_before_s}, runs, count);
}

void weir_close(weir_instance *instance) {
    if (!instance->sink) return;
    if (instance->plugin->close) instance->plugin->close(instance->sink);
    release(instance);
}
