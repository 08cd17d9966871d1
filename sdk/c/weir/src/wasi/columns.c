// The calls of weir:schema. Its records have the layout of the public types.
#include <weir/schema.h>

#define COLUMNS(name) __attribute__((import_module("weir:schema/columns@0.1.0"), import_name(name)))

COLUMNS("ask") bool weir_columns_ask(bool keys);
COLUMNS("get") void weir_columns_get(uint32_t index, weir_record_schema *schema);
COLUMNS("plan") void weir_columns_plan(const char *statement, size_t size);

bool weir_schema_ask(bool keys) { return weir_columns_ask(keys); }

weir_record_schema weir_schema_of(uint32_t batch) {
    weir_record_schema schema;
    weir_columns_get(batch, &schema);
    return schema;
}

void weir_schema_plan(const char *statement) { weir_columns_plan(statement, strlen(statement)); }
