// The deferred pattern: the runs of a part become one batch.
#include <inttypes.h>
#include <weir/test.h>

struct weir_sink {
    weir_buffer seen;
    bool is_busy;
};

static void show(weir_buffer *seen, weir_bytes cell) {
    if (!cell.data) cell = weir_text("NULL");
    weir_printf(seen, " %.*s", (int)cell.size, cell.data);
}

// Writes down all that it gets.
static int note(weir_sink *sink, const char *key, const weir_part *part) {
    if (sink->is_busy) {
        weir_fail(WEIR_UNAVAILABLE, "busy");
        return weir_with_code("429", 1500);
    }
    const weir_batch *batch = &part->batch;
    weir_printf(&sink->seen, "%s", key);
    if (part->sent_before_s) weir_printf(&sink->seen, " again after %" PRIu32, *part->sent_before_s);
    for (size_t i = 0; i < part->input.columns.count; i++) show(&sink->seen, weir_text(part->input.columns.items[i]));
    if (batch->line_feeds) show(&sink->seen, batch->values.bytes);
    for (uint32_t i = 0; i < batch->values.ends.count; i++) {
        weir_printf(&sink->seen, "|");
        weir_append_id(&sink->seen, batch, i);
        show(&sink->seen, weir_value(batch, i));
        if (batch->keys) show(&sink->seen, weir_key(batch, i));
        if (batch->timestamps) weir_printf(&sink->seen, " %" PRId64, weir_timestamp_ms(batch, i));
        for (uint32_t position = 0; position < weir_header_count(batch, i); position++) {
            show(&sink->seen, weir_header_at(batch, i, position).name);
            show(&sink->seen, weir_header_at(batch, i, position).value);
        }
    }
    return 0;
}

static void forget(weir_sink *sink) { weir_buffer_free(&sink->seen); }

static const weir_plugin plugin = {
    .name = "note", .summary = "Notes.", .size = sizeof(weir_sink), .close = forget, .deferred = {note}};

static bool arrives_as(const weir_batch *runs, size_t count, const char *expected) {
    weir_instance instance = {0};
    WEIR_CHECK(weir_open(&instance, &plugin, weir_test_setup("{}")) == 0);
    WEIR_CHECK(weir_send(&instance, "k", (weir_input){WEIR_CSV, {(const char *[]){"id", NULL}, 1}}, runs, count) == 0);
    const bool is_equal = weir_equals(weir_contents(&instance.sink->seen), expected);
    weir_close(&instance);
    return is_equal;
}

static weir_batch at(const char *split, uint64_t first, weir_batch batch) {
    batch.split = weir_text(split);
    batch.first = first;
    return batch;
}

// As the host sends lines to a sink that does not ask for ends.
static weir_batch lines(const char *text, uint32_t count) {
    return (weir_batch){.count = count, .line_feeds = true, .values = {.bytes = weir_text(text)}};
}

static void each_record_keeps_its_id_and_its_columns(void) {
    const weir_test_record one[] = {{"a", NULL, 1, WEIR_LIST("h=1", "i")}, {NULL, "k", 2, NULL}};
    const weir_test_record two[] = {{"", "l", 3, NULL}};
    const weir_test_record three[] = {{NULL, NULL, 4, WEIR_LIST("j")}, {"bc", "m", 5, WEIR_LIST("h=2")}};
    const weir_batch runs[] = {at("x", 7, *weir_test_batch(one, 2)), at("x", 20, *weir_test_batch(two, 1)),
                               at("y", 0, *weir_test_batch(three, 2))};
    WEIR_CHECK(arrives_as(runs, 3,
                          "k id|x:7 a NULL 1 h 1 i NULL|x:8 NULL k 2|x:20  l 3|y:0 NULL NULL 4 j NULL|y:1 bc m 5 h 2"));
    WEIR_CHECK(arrives_as(runs + 1, 1, "k id|x:20  l 3"));
}

static void line_feeds_stay_only_if_every_run_has_them(void) {
    weir_batch runs[] = {at("x", 0, lines("a\n", 1)), at("y", 0, lines("\nc\n", 2)), at("z", 0, *WEIR_BATCH("d\ne"))};
    runs[1].values.absent = (weir_numbers){(const uint32_t[]){0}, 1};
    WEIR_CHECK(arrives_as(runs, 2, "k id a\n\nc\n"));
    WEIR_CHECK(arrives_as(runs, 3, "k id|x:0 a|y:0 NULL|y:1 c|z:0 d\ne"));
}

static void an_empty_part_is_not_sent(void) {
    WEIR_CHECK(arrives_as(NULL, 0, ""));
    WEIR_CHECK(arrives_as(weir_test_values(NULL, 0), 1, ""));
}

static void a_send_can_be_repeated_after_an_error(void) {
    weir_instance instance = {0};
    WEIR_CHECK(weir_open(&instance, &plugin, weir_test_setup("{}")) == 0);
    instance.sink->is_busy = true;
    WEIR_CHECK(weir_test_failed(weir_test_send(&instance, "k", WEIR_BATCH("a")), WEIR_UNAVAILABLE, "busy"));
    WEIR_CHECK(weir_last_error.retry_after_ms == 1500);
    instance.sink->is_busy = false;
    WEIR_CHECK(weir_test_send(&instance, "k", WEIR_BATCH("a")) == 0);
    weir_close(&instance);
}

static void forbidden_calls_are_refused(void) {
    weir_instance instance = {0};
    weir_setup *setup = weir_test_setup("{}");
    WEIR_CHECK(weir_open(&instance, &plugin, setup) == 0);
    WEIR_CHECK(weir_test_failed(weir_test_deliver(&instance, "t", WEIR_BATCH("a")), WEIR_BROKEN, "another pattern"));
    WEIR_CHECK(weir_test_failed(weir_test_send(&instance, "../k", WEIR_BATCH("a")), WEIR_BROKEN, "a key"));
    setup->role = WEIR_PROBE;
    WEIR_CHECK(weir_test_failed(weir_test_send(&instance, "k", WEIR_BATCH("a")), WEIR_BROKEN, "probe"));
    weir_close(&instance);
}

static void a_part_says_since_when_it_may_be_stored(void) {
    weir_instance instance = {0};
    WEIR_CHECK(weir_open(&instance, &plugin, weir_test_setup("{}")) == 0);
    WEIR_CHECK(weir_send_again(&instance, "k", (weir_input){0}, WEIR_BATCH("a"), 1, 90) == 0);
    WEIR_CHECK(weir_equals(weir_contents(&instance.sink->seen), "k again after 90|test:0 a"));
    weir_close(&instance);
}

int main(void) {
    a_part_says_since_when_it_may_be_stored();
    each_record_keeps_its_id_and_its_columns();
    line_feeds_stay_only_if_every_run_has_them();
    an_empty_part_is_not_sent();
    a_send_can_be_repeated_after_an_error();
    forbidden_calls_are_refused();
}
