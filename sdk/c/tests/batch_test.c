// Reading records, their ids and hashes, and buffers.
#include <weir/test.h>

static void null_and_empty_cells_differ(void) {
    const weir_test_record records[] = {
        {"a", NULL, WEIR_NO_TIMESTAMP, NULL},
        {NULL, "", -5, WEIR_LIST("x=1", "x")},
        {"", "k", 7, WEIR_LIST("y=")},
    };
    const weir_batch *batch = weir_test_batch(records, 3);
    WEIR_CHECK(weir_equals(weir_value(batch, 0), "a") && !weir_value(batch, 1).data &&
               weir_equals(weir_value(batch, 2), ""));
    WEIR_CHECK(!weir_key(batch, 0).data && weir_equals(weir_key(batch, 1), "") && weir_equals(weir_key(batch, 2), "k"));
    WEIR_CHECK(weir_timestamp_ms(batch, 0) == WEIR_NO_TIMESTAMP && weir_timestamp_ms(batch, 1) == -5);
    WEIR_CHECK(weir_header_count(batch, 0) == 0 && weir_header_count(batch, 1) == 2);
    WEIR_CHECK(weir_equals(weir_header_at(batch, 1, 0).value, "1") && !weir_header_at(batch, 1, 1).value.data);
    WEIR_CHECK(weir_equals(weir_header_at(batch, 2, 0).name, "y") &&
               weir_equals(weir_header_at(batch, 2, 0).value, ""));
}

static void columns_that_were_not_asked_for_are_null(void) {
    const weir_batch *batch = WEIR_BATCH("a");
    WEIR_CHECK(!weir_key(batch, 0).data && weir_timestamp_ms(batch, 0) == WEIR_NO_TIMESTAMP &&
               weir_header_count(batch, 0) == 0);
}

static void only_the_line_feed_of_the_framing_is_removed(void) {
    weir_batch *batch = WEIR_BATCH("a\n", "\n");
    WEIR_CHECK(weir_equals(weir_value(batch, 0), "a\n"));
    batch->line_feeds = true;
    WEIR_CHECK(weir_equals(weir_value(batch, 0), "a") && weir_equals(weir_value(batch, 1), ""));
}

static void an_id_has_the_split_and_all_64_bits(void) {
    weir_batch *batch = WEIR_BATCH("a", "b");
    batch->split = weir_text("orders");
    batch->first = UINT64_MAX - 1;
    weir_buffer id = {0};
    weir_append_id(&id, batch, 1);
    WEIR_CHECK(strcmp(id.data, "orders:18446744073709551615") == 0);
    weir_buffer_free(&id);
    char hash[WEIR_HASH_SIZE];
    weir_id_hash(batch, 1, hash);
    WEIR_CHECK(strcmp(hash, "633ef468133fdb1e5676eadb397469ddecbe4410ebc263c07ce088ee81305d23") == 0);
}

// The expected hash comes from Python's hashlib.
static void sha256_is_right_for_every_length_of_padding(void) {
    uint8_t bytes[200], digest[32];
    weir_sha256 all = weir_sha256_begin();
    for (size_t size = 0; size < sizeof bytes; size++) {
        weir_sha256 one = weir_sha256_begin();
        weir_sha256_add(&one, bytes, size / 3);
        weir_sha256_add(&one, bytes + (size / 3), size - (size / 3));
        weir_sha256_end(&one, digest);
        weir_sha256_add(&all, digest, sizeof digest);
        bytes[size] = (uint8_t)size;
    }
    char hash[WEIR_HASH_SIZE];
    weir_sha256_hex(&all, hash);
    WEIR_CHECK(strcmp(hash, "ba7b0fcea7d10c06b855b43d2b4dce1e3e842fff6be0acefb0faf4f2dd05bb47") == 0);
}

static void formatted_text_is_whole_at_every_size(void) {
    for (int width = 1; width < 1100; width++) {
        weir_buffer text = {0};
        weir_append_number(&text, 0);
        weir_printf(&text, "%*d", width, 7);
        WEIR_CHECK(text.size == (size_t)width + 1 && strlen(text.data) == text.size);
        WEIR_CHECK(text.data[0] == '0' && text.data[width] == '7');
        weir_buffer_free(&text);
    }
}

int main(void) {
    null_and_empty_cells_differ();
    columns_that_were_not_asked_for_are_null();
    only_the_line_feed_of_the_framing_is_removed();
    an_id_has_the_split_and_all_64_bits();
    sha256_is_right_for_every_length_of_padding();
    formatted_text_is_whole_at_every_size();
}
