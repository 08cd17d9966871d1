#include <weir/test.h>

static const char *open_in_new_folder(weir_instance *sink) {
    const char *folder = weir_test_folder();
    WEIR_CHECK(weir_open(sink, &weir_export, weir_test_setup("{\"directory\":\"%s\"}", folder)) == 0);
    return folder;
}

static weir_bytes stored(const char *folder, const weir_batch *batch, uint32_t index) {
    char hash[WEIR_HASH_SIZE];
    weir_id_hash(batch, index, hash);
    return weir_test_file("%s/%s.jsonl", folder, hash);
}

static void a_replay_overwrites_its_records(void) {
    weir_instance sink = {0};
    const char *folder = open_in_new_folder(&sink);
    const weir_batch *batch = WEIR_BATCH("a", "b");
    WEIR_CHECK(weir_test_deliver(&sink, "t1", batch) == WEIR_ALREADY_COMMITTED);
    weir_batch *replay = WEIR_BATCH("b", "c");
    replay->first = 1;
    WEIR_CHECK(weir_test_deliver(&sink, "t2", replay) == WEIR_ALREADY_COMMITTED);
    WEIR_CHECK(weir_equals(stored(folder, batch, 0), "a\n"));
    WEIR_CHECK(weir_equals(stored(folder, batch, 1), "b\n"));
    WEIR_CHECK(weir_equals(stored(folder, replay, 1), "c\n"));
    weir_close(&sink);
}

static void values_that_are_no_lines_are_rejected(void) {
    weir_instance sink = {0};
    const char *folder = open_in_new_folder(&sink);
    const weir_batch *batch = WEIR_BATCH(NULL, "a", "two\nlines");
    WEIR_CHECK(weir_test_deliver(&sink, "t1", batch) == WEIR_ALREADY_COMMITTED);
    WEIR_CHECK(sink.rejections.count == 2 && sink.rejections.items[1].index == 2);
    WEIR_CHECK(!stored(folder, batch, 0).data && stored(folder, batch, 1).data && !stored(folder, batch, 2).data);
    weir_close(&sink);
}

static void a_missing_folder_names_the_grant(void) {
    weir_instance sink = {0};
    const weir_setup *setup = weir_test_setup("{\"directory\":\"%s/missing\"}", weir_test_folder());
    WEIR_CHECK(weir_test_failed(weir_open(&sink, &weir_export, setup), WEIR_REFUSED, "grant: { folders:"));
}

int main(void) {
    a_replay_overwrites_its_records();
    values_that_are_no_lines_are_rejected();
    a_missing_folder_names_the_grant();
}
