#include <stdlib.h>
#include <weir/test.h>

// The copy has no terminator, so the sanitizer sees any read beyond the end.
static bool is_json(const char *text, size_t size) {
    char *copy = malloc(size > 0 ? size : 1);
    WEIR_CHECK(copy);
    memcpy(copy, text, size);
    weir_json *tree = weir_json_parse((weir_bytes){copy, size});
    const bool is_valid = tree != NULL;
    weir_json_free(tree);
    free(copy);
    return is_valid;
}

static void only_json_is_accepted(void) {
    const char *const *valid =
        WEIR_LIST("0", "-0.5E+10", " [ ] ", "{}", "\"\"", "null", "{\"\":[true,false]}", "\"\x7f\xf4\x8f\xbf\xbf\"");
    for (; *valid; valid++) WEIR_CHECK(is_json(*valid, strlen(*valid)));
    // clang-format off
    const char *const *invalid = WEIR_LIST(
        "", " ", "01", "-", "1.", ".5", "1e", "+1", "0x1", "NaN", "nul", "truee", "1 2", "[1,]", "[,1]", "[1 2]", "[}",
        "{\"a\"}", "{\"a\":1,}", "{a:1}", "{\"a\":1 \"b\":2}", "'a'", "\"\n\"", "\"\\x\"", "\"\\u12g4\"",
        "\"\\ud83d\"", "\"\\ude00\\ude00\"", "\"\\ud83d\\ue000\"", "\"\\ud83d\\u0041\"",
        "\"\x80\"", "\"\xc0\xaf\"", "\"\xed\xa0\x80\"", "\"\xf4\x90\x80\x80\"", "\"\xff\"", "\"\xe2\x82\"");
    // clang-format on
    for (; *invalid; invalid++) WEIR_CHECK(!is_json(*invalid, strlen(*invalid)));
    WEIR_CHECK(!is_json("1\0", 2) && !is_json("\"\\\0\"", 4));
}

static void every_cut_of_a_document_is_refused(void) {
    const char *text = "{\"a\\\\\":[-1.5e3,true,null,\"\\ud83d\\ude00\xe2\x82\xac\"],\"b\":{}}";
    for (size_t size = 0; size <= strlen(text); size++) WEIR_CHECK(is_json(text, size) == (size == strlen(text)));
}

static void depth_is_limited_and_length_is_not(void) {
    weir_buffer text = {0};
    for (size_t depth = WEIR_JSON_DEPTH; depth <= WEIR_JSON_DEPTH + 1; depth++) {
        weir_clear(&text);
        memset(weir_extend(&text, depth), '[', depth);
        memset(weir_extend(&text, depth), ']', depth);
        WEIR_CHECK(is_json(text.data, text.size) == (depth == WEIR_JSON_DEPTH));
    }
    weir_clear(&text);
    for (int i = 0; i < 100000; i++) weir_append(&text, i == 0 ? "[0" : ",0", 2);
    weir_append(&text, "]", 1);
    WEIR_CHECK(is_json(text.data, text.size));
    weir_buffer_free(&text);
}

static void escapes_are_decoded(void) {
    weir_json *tree =
        weir_json_parse(weir_text("{\"a\":1,\"\\u0061\":\"\\\"\\\\\\/\\b\\f\\n\\r\\t\\u00E9\\u20ac\\ud83d\\ude00\"}"));
    WEIR_CHECK(weir_equals(weir_json_get(tree, "a")->text, "\"\\/\b\f\n\r\t\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80"));
    WEIR_CHECK(!weir_json_get(tree, "b") && !weir_json_get(tree->first, "a") && !weir_json_get(NULL, "a"));
    weir_json_free(tree);
}

static void integers_are_exact_or_refused(void) {
    weir_json *tree =
        weir_json_parse(weir_text("[-9223372036854775808,-9223372036854775809,9007199254740993.0,1e999,1e-999,\"1\"]"));
    int64_t integer;
    WEIR_CHECK(weir_json_integer(tree->first, &integer) && integer == INT64_MIN);
    for (const weir_json *item = tree->first->next; item; item = item->next)
        WEIR_CHECK(!weir_json_integer(item, &integer));
    weir_json_free(tree);
}

static void any_bytes_are_quoted_as_valid_json(void) {
    weir_buffer quoted = {0};
    uint32_t seed = 1;
    for (int round = 0; round < 2000; round++) {
        const bool is_ascii = round % 2 == 0;
        char bytes[12];
        for (size_t i = 0; i < sizeof bytes; i++) {
            seed = (seed * 1664525) + 1013904223;
            bytes[i] = (char)(seed >> (is_ascii ? 25U : 24U));
        }
        weir_clear(&quoted);
        weir_append_json(&quoted, (weir_bytes){bytes, sizeof bytes});
        weir_json *tree = weir_json_parse(weir_contents(&quoted));
        WEIR_CHECK(tree);
        if (is_ascii) WEIR_CHECK(tree->text.size == sizeof bytes && memcmp(tree->text.data, bytes, sizeof bytes) == 0);
        weir_json_free(tree);
    }
    weir_clear(&quoted);
    weir_append_json(&quoted, weir_text("\xc3\xa9\xc3"));
    weir_append_json(&quoted, weir_text(NULL));
    WEIR_CHECK(weir_equals(weir_contents(&quoted), "\"\xc3\xa9\\ufffd\"null"));
    weir_buffer_free(&quoted);
}

int main(void) {
    only_json_is_accepted();
    every_cut_of_a_document_is_refused();
    depth_is_limited_and_length_is_not();
    escapes_are_decoded();
    integers_are_exact_or_refused();
    any_bytes_are_quoted_as_valid_json();
}
