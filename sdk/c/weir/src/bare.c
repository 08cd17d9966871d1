// The bare contract: each call goes to the sink as it is.
#include "internal.h"

static int bare_begin(weir_instance *instance, weir_transaction transaction) {
    return (int)weir_checked(instance->plugin->bare.begin(instance->sink, transaction), "begin");
}

static int bare_invoke(weir_instance *instance, const char *label, const weir_batch *batch) {
    return (int)weir_checked(instance->plugin->bare.invoke(instance->sink, label, batch), "invoke");
}

static int bare_precommit(weir_instance *instance, const char *label) {
    return (int)weir_checked(instance->plugin->bare.precommit(instance->sink, label, &instance->prepared), "precommit");
}

static int bare_commit(weir_instance *instance, weir_transaction transaction, weir_bytes handle) {
    const int verdict = (int)weir_checked(instance->plugin->bare.commit(instance->sink, transaction, handle), "commit");
    return verdict <= WEIR_UNKNOWN ? verdict
                                   : FAIL(WEIR_BROKEN, "`commit` returned %d, which is no weir_verdict", verdict);
}

static int bare_abort(weir_instance *instance, weir_transaction transaction) {
    return (int)weir_checked(instance->plugin->bare.abort(instance->sink, transaction), "abort");
}

weir_pattern weir_bare_pattern(const weir_plugin *plugin) {
    REQUIRE(bare.handle_formats);
    REQUIRE(bare.begin);
    REQUIRE(bare.precommit);
    REQUIRE(bare.commit);
    REQUIRE(bare.abort);
    return (weir_pattern){
        .guarantee = plugin->bare.guarantee,
        .handle_formats = plugin->bare.handle_formats,
        .begin = bare_begin,
        .invoke = bare_invoke,
        .precommit = bare_precommit,
        .commit = bare_commit,
        .abort = bare_abort,
    };
}
