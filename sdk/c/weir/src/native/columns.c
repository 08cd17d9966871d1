// Stands in for weir:schema in native tests.
#include <weir/log.h>
#include <weir/schema.h>

static weir_record_schema pretended;

void weir_schema_pretend(weir_record_schema schema) { pretended = schema; }

bool weir_schema_ask(bool keys) {
    (void)keys;
    return pretended.count > 0;
}

weir_record_schema weir_schema_of(uint32_t batch) {
    (void)batch;
    return pretended;
}

void weir_schema_plan(const char *statement) { weir_info("%s", statement); }
