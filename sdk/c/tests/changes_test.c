#include <inttypes.h>
#include <math.h>
#include <time.h>
#include <weir/test.h>

#define MOST 32

struct weir_sink {
    int unused;
};

// Each call is a line.
static weir_buffer calls;
// It sees each change, if it is set.
static void (*look_at)(const weir_change *change);

static int call(const char *name, const weir_change *changes, size_t count) {
    weir_printf(&calls, "%s", name);
    for (const weir_change *change = changes; change < changes + count; change++) {
        weir_printf(&calls, " %s", change->key_text.data);
        if (change->version) weir_printf(&calls, "@%" PRId64, *change->version);
        weir_printf(&calls, "=%s", change->json.data);
        if (strstr(change->json.data, "bad")) weir_reject_change(change, "no");
        if (look_at) look_at(change);
    }
    weir_printf(&calls, "\n");
    return 0;
}

static int upsert(weir_sink *sink, const weir_change *changes, size_t count) {
    (void)sink;
    return call("upsert", changes, count);
}

static int remove_rows(weir_sink *sink, const weir_change *changes, size_t count) {
    (void)sink;
    return call("delete", changes, count);
}

static const weir_plugin plain = {
    .name = "a", .summary = "A.", .size = sizeof(weir_sink), .changes = {upsert, remove_rows, false}};
static const weir_plugin versioned = {
    .name = "a", .summary = "A.", .size = sizeof(weir_sink), .changes = {upsert, remove_rows, true}};

static const weir_json *first_of(const weir_json *given, const char *key) {
    const weir_json *list = weir_json_get(given, key);
    return list ? list->first : NULL;
}

// The list ends in NULL.
static uint32_t texts_of(const weir_json *given, const char *key, const char *texts[MOST]) {
    uint32_t count = 0;
    for (const weir_json *item = first_of(given, key); item; item = item->next) {
        WEIR_CHECK(count + 1 < MOST);
        texts[count++] = item->text.data;
    }
    texts[count] = NULL;
    return count;
}

static const weir_setup *setup_of(const weir_json *given) {
    weir_buffer config = {0};
    for (const weir_json *key = first_of(given, "config"); key; key = key->next) {
        const char *word = key->type == WEIR_JSON_TRUE ? "true" : "false";
        weir_printf(&config, "%s\"%s\":", config.size > 0 ? "," : "", key->key.data);
        weir_printf(&config, key->text.data ? "\"%s\"" : "%s", key->text.data ? key->text.data : word);
    }
    weir_setup *setup = weir_test_setup("{%s}", weir_contents(&config).data);
    weir_buffer_free(&config);
    const weir_json *unordered = weir_json_get(given, "unordered");
    setup->unordered = unordered ? unordered->text.data : NULL;
    setup->replay = weir_json_get(given, "replay") != NULL;
    if (weir_json_get(given, "csv")) setup->format = WEIR_CSV;
    return setup;
}

static int run(weir_instance *sink, const weir_json *given) {
    const char *texts[MOST];
    texts_of(given, "types", texts);
    weir_test_types(texts);
    WEIR_TRY(weir_open(sink, weir_json_get(given, "versions") ? &versioned : &plain, setup_of(given)));
    const weir_batch *batch = weir_test_values(texts, texts_of(given, "records", texts));
    WEIR_TRY(weir_test_deliver(sink, "one", batch));
    if (texts_of(given, "later_types", texts) == 0) return 0;
    weir_test_types(texts);
    return weir_test_deliver(sink, "two", batch);
}

static void check_lines(const weir_json *given, const char *key, weir_buffer *seen) {
    weir_buffer wanted = {0};
    for (const weir_json *line = first_of(given, key); line; line = line->next)
        weir_printf(&wanted, "%s\n", line->text.data);
    const bool are_equal = weir_equals(weir_contents(seen), weir_contents(&wanted).data);
    if (!are_equal) weir_info("%s: got %s", weir_json_get(given, "name")->text.data, weir_contents(seen).data);
    WEIR_CHECK(are_equal);
    weir_buffer_free(&wanted);
    weir_buffer_free(seen);
}

// sdk/tests/README.md describes them.
static void the_cases_of_all_sdks(void) {
    weir_json *cases = weir_json_parse(weir_test_file("../tests/changes.json"));
    WEIR_CHECK(cases && cases->first);
    for (const weir_json *given = cases->first; given; given = given->next) {
        weir_instance sink = {0};
        const weir_json *refused = weir_json_get(given, "refused");
        const int result = run(&sink, given);
        WEIR_CHECK(refused ? weir_test_failed(result, WEIR_REFUSED, refused->text.data) : result == 0);
        weir_buffer rejected = {0};
        for (uint32_t index = 0; index < MOST; index++) {
            for (size_t i = 0; i < sink.rejections.count; i++) {
                const weir_rejection rejection = sink.rejections.items[i];
                if (rejection.index == index) weir_printf(&rejected, "%" PRIu32 " %s\n", index, rejection.reason);
            }
        }
        check_lines(given, "rejected", &rejected);
        check_lines(given, "calls", &calls);
        weir_close(&sink);
    }
    weir_json_free(cases);
}

static void check_values(const weir_change *change) {
    const weir_row_field *key = change->key.fields, *fields = change->row.fields;
    WEIR_CHECK(change->key.count == 1 && key->type == WEIR_VALUE_INTEGER && key->integer == 9007199254740993);
    WEIR_CHECK(change->row.count == 7 && weir_row_get(change->row, "d") == &fields[1]);
    WEIR_CHECK(fields[1].type == WEIR_VALUE_FLOAT && fields[1].number == 1);
    WEIR_CHECK(fields[2].type == WEIR_VALUE_TEXT && weir_equals(fields[2].text, "0.10"));
    WEIR_CHECK(fields[3].type == WEIR_VALUE_FLOAT && fields[3].number == -INFINITY);
    WEIR_CHECK(fields[4].type == WEIR_VALUE_TEXT && weir_equals(fields[4].text, "18446744073709551615"));
    WEIR_CHECK(fields[5].type == WEIR_VALUE_NESTED && weir_equals(fields[5].nested->first->text, "0.5"));
    WEIR_CHECK(fields[6].type == WEIR_VALUE_BOOLEAN && fields[6].boolean);
    look_at = NULL;
}

static void values_have_their_types(void) {
    weir_instance sink = {0};
    weir_test_types(WEIR_LIST("id: long key", "d: double", "m: decimal", "inf: float"));
    const weir_batch *batch = WEIR_BATCH("{\"id\":\"9007199254740993\",\"d\":1,\"m\":0.10,\"inf\":\"-Infinity\","
                                         "\"big\":18446744073709551615,\"list\":[0.5],\"yes\":true}");
    look_at = check_values;
    WEIR_CHECK(weir_open(&sink, &plain, weir_test_setup("{}")) == 0);
    WEIR_CHECK(weir_test_deliver(&sink, "one", batch) == WEIR_ALREADY_COMMITTED && !look_at);
    weir_buffer_free(&calls);
    weir_close(&sink);
}

static double now_s(void) {
    struct timespec now;
    WEIR_CHECK(clock_gettime(CLOCK_MONOTONIC, &now) == 0);
    return (double)now.tv_sec + ((double)now.tv_nsec / 1e9);
}

static void a_committer_needs_no_types_and_lets_late_requests_pass(void) {
    weir_instance sink = {0};
    weir_test_types(NULL);
    weir_setup *setup = weir_test_setup("{}");
    setup->role = WEIR_COMMITTER;
    setup->call_limit_ms = 100;
    const double start = now_s();
    WEIR_CHECK(weir_open(&sink, &plain, setup) == 0 && weir_abort(&sink, (weir_transaction){"one", 1}) == 0);
    WEIR_CHECK(now_s() - start >= 0.05 && sink.profile.settle_ms == 1000 && sink.profile.gaps);
    weir_close(&sink);
}

static void check_schema(const weir_plugin *plugin, bool has_versions) {
    weir_buffer text = {0};
    weir_append_schema(&text, plugin);
    weir_json *schema = weir_json_parse(weir_contents(&text));
    const weir_json *keys = weir_json_get(schema, "properties");
    WEIR_CHECK(weir_json_get(keys, "deleted") && (weir_json_get(keys, "version") != NULL) == has_versions);
    WEIR_CHECK((weir_json_get(schema, "x-weir-checks-replay") != NULL) == has_versions);
    weir_json_free(schema);
    weir_buffer_free(&text);
}

int main(void) {
    the_cases_of_all_sdks();
    values_have_their_types();
    a_committer_needs_no_types_and_lets_late_requests_pass();
    check_schema(&plain, false);
    check_schema(&versioned, true);
}
