// The definition of a table, the values of its rows, and the rows that a sink reads back.
#include <stdlib.h>

#include "internal.h"

void weir_add_column(weir_definition *table, weir_table_column column) {
    column.name = weir_copy(weir_text(column.name));
    column.sql_type = weir_copy(weir_text(column.sql_type));
    table->columns = weir_resize(table->columns, (table->column_count + 1) * sizeof column);
    table->columns[table->column_count++] = column;
}

void weir_definition_free(weir_definition *table) {
    for (size_t i = 0; i < table->column_count; i++) {
        free((char *)table->columns[i].name);
        free((char *)table->columns[i].sql_type);
    }
    free(table->columns);
    weir_buffer_free(&table->name);
    weir_buffer_free(&table->time_zone);
    weir_strings_free(&table->key);
    *table = (weir_definition){0};
}

// A buffer need not be aligned, so each value is copied out of it.
#define READ(value) memcpy(&(value), values->data + row * sizeof(value), sizeof(value))

int64_t weir_cell_integer(const weir_values *values, uint32_t row) {
    if (values->column.type.kind == WEIR_KIND_BOOLEAN) return weir_bit(values->data, row);
    if (values->column.type.kind == WEIR_KIND_DATE) {
        int32_t days;
        READ(days);
        return days;
    }
    int64_t integer;
    READ(integer);
    return integer;
}

double weir_cell_double(const weir_values *values, uint32_t row) {
    if (values->column.type.kind == WEIR_KIND_FLOAT) {
        float single;
        READ(single);
        return single;
    }
    double number;
    READ(number);
    return number;
}

weir_bytes weir_cell_bytes(const weir_values *values, uint32_t row) {
    const uint32_t start = values->offsets[row], size = values->offsets[row + 1] - start;
    return (weir_bytes){size > 0 ? (const char *)values->data + start : "", size};
}

void weir_page_add(weir_page *page, weir_bytes text) {
    if (page->count == page->capacity) {
        page->capacity = 2 * page->capacity + 64;
        page->values = weir_resize(page->values, page->capacity * sizeof text);
    }
    page->values[page->count++] = (weir_bytes){text.data ? weir_copy(text) : NULL, text.size};
    page->bytes += text.size + sizeof text;
}

void weir_page_free(weir_page *page) {
    for (size_t i = 0; i < page->count; i++) free((char *)page->values[i].data);
    free(page->values);
    *page = (weir_page){0};
}
