#include <weir/test.h>

int main(void) {
    weir_instance sink = {0};
    const char *folder = weir_test_folder();
    WEIR_CHECK(weir_test_failed(weir_open(&sink, &weir_export, weir_test_setup("{}")), WEIR_REFUSED, "directory"));
    WEIR_CHECK(weir_open(&sink, &weir_export, weir_test_setup("{\"directory\":\"%s\"}", folder)) == 0);
    const weir_batch *batch = WEIR_BATCH("a", "b");
    WEIR_CHECK(weir_test_deliver(&sink, "t1", batch) == WEIR_ALREADY_COMMITTED);
    char hash[WEIR_HASH_SIZE];
    weir_id_hash(batch, 1, hash);
    WEIR_CHECK(weir_equals(weir_test_file("%s/%s.jsonl", folder, hash), "b\n"));
    weir_close(&sink);
    return 0;
}
