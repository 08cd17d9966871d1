#include <weir/test.h>

static weir_values values_of(weir_kind kind, const void *data) {
    static const uint8_t second_is_set[] = {2};
    static const uint32_t offsets[] = {0, 0, 2};
    return (weir_values){{.type = {.kind = kind}}, second_is_set, offsets, data};
}

int main(void) {
    const weir_values booleans = values_of(WEIR_KIND_BOOLEAN, "\2");
    WEIR_CHECK(weir_is_null(&booleans, 0) && !weir_is_null(&booleans, 1) && weir_cell_integer(&booleans, 1) == 1);
    const weir_values integers = values_of(WEIR_KIND_SIGNED, (const int64_t[]){0, INT64_MIN});
    WEIR_CHECK(weir_cell_integer(&integers, 1) == INT64_MIN);
    const weir_values dates = values_of(WEIR_KIND_DATE, (const int32_t[]){0, -1});
    WEIR_CHECK(weir_cell_integer(&dates, 1) == -1);
    const weir_values floats = values_of(WEIR_KIND_FLOAT, (const float[]){0, 0.5F});
    WEIR_CHECK(weir_cell_double(&floats, 1) == 0.5);
    const weir_values texts = values_of(WEIR_KIND_TEXT, "abc");
    WEIR_CHECK(weir_equals(weir_cell_bytes(&texts, 0), "") && weir_equals(weir_cell_bytes(&texts, 1), "ab"));
}
