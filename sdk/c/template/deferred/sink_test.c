#include <weir/test.h>

static int open_in(const char *folder, weir_instance *sink) {
    return weir_open(sink, &weir_export, weir_test_setup("{\"directory\":\"%s\"}", folder));
}

static void a_repeat_adds_nothing_and_a_new_key_adds_the_records_again(void) {
    weir_instance sink = {0};
    const char *folder = weir_test_folder();
    WEIR_CHECK(open_in(folder, &sink) == 0);
    WEIR_CHECK(weir_test_send(&sink, "one", WEIR_BATCH("a", "b")) == 0);
    WEIR_CHECK(weir_test_send(&sink, "one", WEIR_BATCH("a", "b")) == 0);
    WEIR_CHECK(weir_test_send(&sink, "two", WEIR_BATCH("a", "b")) == 0);
    WEIR_CHECK(weir_equals(weir_test_file("%s/one.jsonl", folder), "a\nb\n"));
    WEIR_CHECK(weir_equals(weir_test_file("%s/two.jsonl", folder), "a\nb\n"));
    weir_close(&sink);
}

static void a_value_that_is_no_line_refuses_the_whole_part(void) {
    weir_instance sink = {0};
    const char *folder = weir_test_folder();
    WEIR_CHECK(open_in(folder, &sink) == 0);
    WEIR_CHECK(weir_test_failed(weir_test_send(&sink, "one", WEIR_BATCH("a", NULL)), WEIR_BAD_DATA, "test:1"));
    WEIR_CHECK(weir_test_failed(weir_test_send(&sink, "one", WEIR_BATCH("a\nb")), WEIR_BAD_DATA, "test:0"));
    WEIR_CHECK(!weir_test_file("%s/one.jsonl", folder).data);
    weir_close(&sink);
}

static void a_missing_folder_names_the_grant(void) {
    weir_instance sink = {0};
    WEIR_CHECK(weir_test_failed(open_in("no-such-folder", &sink), WEIR_REFUSED, "grant: { folders:"));
}

int main(void) {
    a_repeat_adds_nothing_and_a_new_key_adds_the_records_again();
    a_value_that_is_no_line_refuses_the_whole_part();
    a_missing_folder_names_the_grant();
}
