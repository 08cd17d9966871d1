// The order of calls, errors, and the patterns other than staged.
#include <unistd.h>
#include <weir/test.h>

struct weir_sink {
    int writes;
    bool is_down;
};

static const weir_transaction t1 = {.label = "t1", .epoch = 7};
static int failing_line;

// Does what the first value says.
static int obey(weir_sink *sink, const weir_batch *batch) {
    const weir_bytes order = weir_value(batch, 0);
    sink->writes++;
    if (weir_equals(order, "-1")) return -1;
    if (weir_equals(order, "silent")) return WEIR_FAILED;
    if (weir_equals(order, "libc")) WEIR_TRY(rmdir(""));
    if (weir_equals(order, "sdk")) {
        failing_line = __LINE__ + 1;
        WEIR_TRY(weir_tcp_connect(&(weir_tcp){0}, "no port"));
    }
    if (weir_equals(order, "busy")) {
        weir_fail(WEIR_UNAVAILABLE, "busy");
        return weir_with_code("429", 1500);
    }
    if (weir_equals(order, "reject")) {
        weir_reject(batch, 1, "first %d", 1);
        weir_reject(batch, 1, "second");
    }
    return 0;
}

static int flush(weir_sink *sink) { return sink->is_down ? weir_fail(WEIR_UNAVAILABLE, "down") : 0; }

#define ABOUT .name = "obey", .summary = "Obeys.", .size = sizeof(weir_sink)

static const weir_plugin keyed = {ABOUT, .keyed = {obey}};
static const weir_plugin simple = {ABOUT, .simple = {obey, flush}};

static void direct_patterns_count_and_have_an_empty_handle(const weir_plugin *plugin) {
    weir_instance instance = {0};
    WEIR_CHECK(weir_open(&instance, plugin, weir_test_setup("{}")) == 0);
    WEIR_CHECK(strcmp(instance.profile.target.data, "obey") == 0 && instance.profile.settle_ms == 0);
    WEIR_CHECK(weir_test_deliver(&instance, "t1", WEIR_BATCH("reject", "b", "c")) == WEIR_ALREADY_COMMITTED);
    WEIR_CHECK(instance.rejections.count == 1 && strcmp(instance.rejections.items[0].reason, "first 1") == 0);
    WEIR_CHECK(instance.prepared.records == 2 && instance.prepared.handle.size == 0);
    WEIR_CHECK(weir_test_deliver(&instance, "t2", weir_test_values(NULL, 0)) == WEIR_ALREADY_COMMITTED);
    WEIR_CHECK(instance.sink->writes == 1 && instance.prepared.records == 0);
    weir_close(&instance);
}

static void a_checkpoint_needs_the_flush(void) {
    weir_instance instance = {0};
    WEIR_CHECK(weir_open(&instance, &simple, weir_test_setup("{}")) == 0);
    instance.sink->is_down = true;
    WEIR_CHECK(weir_test_failed(weir_test_deliver(&instance, "t1", WEIR_BATCH("a")), WEIR_UNAVAILABLE, "down"));
    weir_close(&instance);
}

static void errors_keep_their_details_and_end_the_transaction(void) {
    weir_instance instance = {0};
    WEIR_CHECK(weir_open(&instance, &keyed, weir_test_setup("{}")) == 0);
    WEIR_CHECK(weir_test_failed(weir_test_deliver(&instance, "a", WEIR_BATCH("busy")), WEIR_UNAVAILABLE, "busy"));
    WEIR_CHECK(strcmp(weir_last_error.code, "429") == 0 && weir_last_error.retry_after_ms == 1500);
    WEIR_CHECK(weir_test_failed(weir_precommit(&instance, "a"), WEIR_BROKEN, "not open"));
    WEIR_CHECK(
        weir_test_failed(weir_test_deliver(&instance, "b", WEIR_BATCH("silent")), WEIR_BROKEN, "`put` returned"));
    WEIR_CHECK(weir_test_failed(weir_test_deliver(&instance, "c", WEIR_BATCH("-1")), WEIR_BROKEN, "`put` returned -1"));
    WEIR_CHECK(
        weir_test_failed(weir_test_deliver(&instance, "d", WEIR_BATCH("libc")), WEIR_REFUSED, "rmdir(\"\"): No"));
    WEIR_CHECK(weir_test_failed(weir_test_deliver(&instance, "e", WEIR_BATCH("sdk")), WEIR_REFUSED, "host:port"));
    WEIR_CHECK(strcmp(weir_last_error.file, __FILE__) == 0 && weir_last_error.line == failing_line);
    WEIR_CHECK(!weir_last_error.code[0] && weir_last_error.retry_after_ms == 0);
    weir_close(&instance);
}

static void calls_out_of_order_are_refused(void) {
    weir_instance instance = {0};
    weir_setup *setup = weir_test_setup("{}");
    WEIR_CHECK(weir_test_failed(weir_begin(&instance, t1), WEIR_BROKEN, "before a successful open"));
    WEIR_CHECK(weir_open(&instance, &keyed, setup) == 0);
    WEIR_CHECK(weir_test_failed(weir_open(&instance, &keyed, setup), WEIR_BROKEN, "is open"));
    WEIR_CHECK(weir_test_failed(weir_begin(&instance, (weir_transaction){.label = "../t"}), WEIR_BROKEN, "label"));
    WEIR_CHECK(weir_begin(&instance, t1) == 0);
    WEIR_CHECK(weir_test_failed(weir_begin(&instance, (weir_transaction){.label = "t2"}), WEIR_BROKEN, "t1 is open"));
    WEIR_CHECK(weir_test_failed(weir_invoke(&instance, "t2", WEIR_BATCH("a")), WEIR_BROKEN, "not open"));
    WEIR_CHECK(weir_abort(&instance, (weir_transaction){.label = "t0"}) == 0);
    WEIR_CHECK(weir_invoke(&instance, "t1", WEIR_BATCH("a")) == 0 && weir_abort(&instance, t1) == 0);
    WEIR_CHECK(weir_test_failed(weir_precommit(&instance, "t1"), WEIR_BROKEN, "not open"));
    setup->role = WEIR_COMMITTER;
    WEIR_CHECK(weir_test_failed(weir_begin(&instance, t1), WEIR_BROKEN, "committer"));
    setup->role = WEIR_PROBE;
    WEIR_CHECK(weir_test_failed(weir_abort(&instance, t1), WEIR_BROKEN, "probe"));
    weir_close(&instance);
}

static int bare_begin(weir_sink *sink, weir_transaction transaction) {
    sink->writes = (int)transaction.epoch;
    return 0;
}

static int bare_invoke(weir_sink *sink, const char *label, const weir_batch *batch) {
    (void)label;
    return obey(sink, batch);
}

static int bare_precommit(weir_sink *sink, const char *label, weir_prepared *prepared) {
    weir_printf(&prepared->handle, "%s/%d", label, sink->writes);
    return 0;
}

static int bare_commit(weir_sink *sink, weir_transaction transaction, weir_bytes handle) {
    (void)sink, (void)transaction;
    return weir_equals(handle, "t1/8") ? WEIR_UNKNOWN : WEIR_UNKNOWN + 1;
}

static int bare_abort(weir_sink *sink, weir_transaction transaction) {
    (void)sink;
    return weir_fail(WEIR_CONFLICT, "%s is visible", transaction.label);
}

static void the_bare_contract_passes_everything_on(void) {
    const weir_plugin bare = {
        ABOUT,
        .bare = {WEIR_EXACTLY_ONCE, WEIR_LIST("own/1"), bare_begin, bare_invoke, bare_precommit, bare_commit,
                 bare_abort},
    };
    weir_instance instance = {0};
    WEIR_CHECK(weir_open(&instance, &bare, weir_test_setup("{}")) == 0);
    WEIR_CHECK(weir_begin(&instance, t1) == 0 && weir_invoke(&instance, "t1", WEIR_BATCH("a")) == 0);
    WEIR_CHECK(weir_precommit(&instance, "t1") == 0 && instance.prepared.records == -1);
    WEIR_CHECK(weir_commit(&instance, t1, weir_contents(&instance.prepared.handle)) == WEIR_UNKNOWN);
    WEIR_CHECK(weir_test_failed(weir_commit(&instance, t1, weir_text("")), WEIR_BROKEN, "no weir_verdict"));
    WEIR_CHECK(weir_test_failed(weir_abort(&instance, t1), WEIR_CONFLICT, "t1 is visible"));
    weir_close(&instance);
}

int main(void) {
    direct_patterns_count_and_have_an_empty_handle(&keyed);
    direct_patterns_count_and_have_an_empty_handle(&simple);
    a_checkpoint_needs_the_flush();
    errors_keep_their_details_and_end_the_transaction();
    calls_out_of_order_are_refused();
    the_bare_contract_passes_everything_on();
}
