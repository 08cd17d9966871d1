#include <weir/test.h>

static const char *open_in_new_folder(weir_instance *sink) {
    const char *folder = weir_test_folder();
    WEIR_CHECK(weir_open(sink, &weir_export, weir_test_setup("{\"directory\":\"%s\"}", folder)) == 0);
    return folder;
}

static void records_show_once_and_only_after_the_commit(void) {
    weir_instance sink = {0};
    const char *folder = open_in_new_folder(&sink);
    const weir_transaction transaction = {.label = "t1"};
    WEIR_CHECK(weir_begin(&sink, transaction) == 0);
    WEIR_CHECK(weir_invoke(&sink, "t1", WEIR_BATCH("a", "b")) == 0);
    WEIR_CHECK(weir_invoke(&sink, "t1", WEIR_BATCH("c")) == 0);
    WEIR_CHECK(weir_precommit(&sink, "t1") == 0);
    WEIR_CHECK(!weir_test_file("%s/t1.jsonl", folder).data);

    const weir_bytes handle = weir_contents(&sink.prepared.handle);
    WEIR_CHECK(weir_commit(&sink, transaction, handle) == WEIR_COMMITTED);
    WEIR_CHECK(weir_commit(&sink, transaction, handle) == WEIR_ALREADY_COMMITTED);
    WEIR_CHECK(weir_test_failed(weir_abort(&sink, transaction), WEIR_CONFLICT, "t1.jsonl"));
    WEIR_CHECK(weir_equals(weir_test_file("%s/t1.jsonl", folder), "a\nb\nc\n"));
    weir_close(&sink);
}

static void an_aborted_transaction_is_not_called_committed(void) {
    weir_instance sink = {0};
    const char *folder = open_in_new_folder(&sink);
    const weir_transaction transaction = {.label = "t1"};
    WEIR_CHECK(weir_begin(&sink, transaction) == 0);
    WEIR_CHECK(weir_invoke(&sink, "t1", WEIR_BATCH("a")) == 0);
    WEIR_CHECK(weir_precommit(&sink, "t1") == 0);
    WEIR_CHECK(weir_abort(&sink, transaction) == 0);
    WEIR_CHECK(!weir_test_file("%s/.t1.pending", folder).data);
    WEIR_CHECK(weir_commit(&sink, transaction, weir_contents(&sink.prepared.handle)) == WEIR_UNKNOWN);
    WEIR_CHECK(!weir_test_file("%s/t1.jsonl", folder).data);
    weir_close(&sink);
}

static void a_transaction_whose_file_was_removed_is_not_prepared(void) {
    weir_instance sink = {0}, other = {0};
    const char *folder = open_in_new_folder(&sink);
    WEIR_CHECK(weir_open(&other, &weir_export, weir_test_setup("{\"directory\":\"%s\"}", folder)) == 0);
    const weir_transaction transaction = {.label = "t1"};
    WEIR_CHECK(weir_begin(&sink, transaction) == 0);
    WEIR_CHECK(weir_invoke(&sink, "t1", WEIR_BATCH("a")) == 0);
    WEIR_CHECK(weir_abort(&other, transaction) == 0);
    WEIR_CHECK(weir_invoke(&sink, "t1", WEIR_BATCH("b")) == 0);
    WEIR_CHECK(weir_test_failed(weir_precommit(&sink, "t1"), WEIR_UNAVAILABLE, "has lost records"));
    weir_close(&other);
    weir_close(&sink);
}

static void values_that_are_no_lines_are_rejected(void) {
    weir_instance sink = {0};
    const char *folder = open_in_new_folder(&sink);
    WEIR_CHECK(weir_test_deliver(&sink, "t1", WEIR_BATCH(NULL, "a", "two\nlines")) == WEIR_COMMITTED);
    WEIR_CHECK(sink.rejections.count == 2 && sink.rejections.items[1].index == 2);
    WEIR_CHECK(weir_equals(weir_test_file("%s/t1.jsonl", folder), "a\n"));
    weir_close(&sink);
}

static void a_missing_folder_names_the_grant(void) {
    weir_instance sink = {0};
    const weir_setup *setup = weir_test_setup("{\"directory\":\"%s/missing\"}", weir_test_folder());
    WEIR_CHECK(weir_test_failed(weir_open(&sink, &weir_export, setup), WEIR_REFUSED, "grant: { folders:"));
}

int main(void) {
    records_show_once_and_only_after_the_commit();
    an_aborted_transaction_is_not_called_committed();
    a_transaction_whose_file_was_removed_is_not_prepared();
    values_that_are_no_lines_are_rejected();
    a_missing_folder_names_the_grant();
}
