// The patterns without transactions, keyed and simple. Their records show as they are written.
#include "internal.h"

static int do_nothing(weir_instance *instance, weir_transaction transaction) {
    (void)instance, (void)transaction;
    return 0;
}

static int direct_invoke(weir_instance *instance, const char *label, const weir_batch *batch) {
    (void)label;
    const weir_plugin *plugin = instance->plugin;
    if (batch->count == 0) return 0;
    if (plugin->keyed.put) return (int)weir_checked(plugin->keyed.put(instance->sink, batch), "put");
    return (int)weir_checked(plugin->simple.write(instance->sink, batch), "write");
}

static int direct_precommit(weir_instance *instance, const char *label) {
    (void)label;
    if (instance->plugin->simple.flush) TRY(weir_checked(instance->plugin->simple.flush(instance->sink), "flush"));
    instance->prepared.records = instance->taken;
    return 0;
}

static int direct_commit(weir_instance *instance, weir_transaction transaction, weir_bytes handle) {
    (void)instance, (void)transaction, (void)handle;
    return WEIR_ALREADY_COMMITTED;
}

weir_pattern weir_direct_pattern(weir_guarantee guarantee) {
    static const char *const formats[] = {"empty/1", NULL};
    return (weir_pattern){
        .guarantee = guarantee,
        .handle_formats = formats,
        .begin = do_nothing,
        .invoke = direct_invoke,
        .precommit = direct_precommit,
        .commit = direct_commit,
        .abort = do_nothing,
    };
}
