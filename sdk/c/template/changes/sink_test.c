#include <weir/test.h>

#define LAMP "{\"id\":1,\"item\":\"lamp\",\"__deleted\":false}"
#define KETTLE "{\"id\":1,\"item\":\"kettle\",\"__deleted\":false}"
#define GONE "{\"id\":1,\"__deleted\":true}"

static const char *open_in_new_folder(weir_instance *sink) {
    const char *folder = weir_test_folder();
    weir_test_types(WEIR_LIST("id: long key", "item: string"));
    const weir_setup *setup = weir_test_setup("{\"directory\":\"%s\",\"deleted\":\"__deleted\"}", folder);
    WEIR_CHECK(weir_open(sink, &weir_export, setup) == 0);
    return folder;
}

static weir_bytes row_1(const char *folder) {
    char hash[WEIR_HASH_SIZE];
    weir_key_hash(&(weir_change){.key_text = weir_text("1")}, hash);
    return weir_test_file("%s/%s.jsonl", folder, hash);
}

static void an_update_replaces_its_row_and_a_delete_removes_it(void) {
    weir_instance sink = {0};
    const char *folder = open_in_new_folder(&sink);
    WEIR_CHECK(weir_test_deliver(&sink, "t1", WEIR_BATCH(LAMP)) == WEIR_ALREADY_COMMITTED);
    WEIR_CHECK(weir_test_deliver(&sink, "t2", WEIR_BATCH(KETTLE)) == WEIR_ALREADY_COMMITTED);
    WEIR_CHECK(weir_equals(row_1(folder), "{\"id\":1,\"item\":\"kettle\"}\n"));
    WEIR_CHECK(weir_test_deliver(&sink, "t3", WEIR_BATCH(GONE)) == WEIR_ALREADY_COMMITTED);
    WEIR_CHECK(!row_1(folder).data);
    // A delete may come again.
    WEIR_CHECK(weir_test_deliver(&sink, "t4", WEIR_BATCH(GONE)) == WEIR_ALREADY_COMMITTED);
    weir_close(&sink);
}

static void a_record_without_its_key_is_rejected(void) {
    weir_instance sink = {0};
    open_in_new_folder(&sink);
    const weir_batch *batch = WEIR_BATCH(LAMP, "{\"item\":\"lamp\",\"__deleted\":false}");
    WEIR_CHECK(weir_test_deliver(&sink, "t1", batch) == WEIR_ALREADY_COMMITTED);
    WEIR_CHECK(sink.rejections.count == 1 && sink.rejections.items[0].index == 1);
    weir_close(&sink);
}

int main(void) {
    an_update_replaces_its_row_and_a_delete_removes_it();
    a_record_without_its_key_is_rejected();
}
