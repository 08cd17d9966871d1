// The columns of the records. Weir's docs/reference/types.md has the types.
#pragma once

#include "bytes.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct {
    weir_bytes name;
    weir_bytes type;  ///< Such as `decimal(12,2)`. Empty if the field has none.
    bool required;    ///< It is never null, except in a delete.
    bool key;         ///< It is part of the key.
    bool has_default; ///< The source gives it a default other than null.
    bool metadata;    ///< The host adds it to each record.
} weir_schema_column;

/// No columns if the records have no schema.
typedef struct {
    const weir_schema_column *columns;
    size_t count;
} weir_record_schema;

/// Call it in `open`. With `keys`, the host also reads the keys of records that are no changes.
/// Returns false if the records cannot have types.
bool weir_schema_ask(bool keys);

/// The schema of a batch in the running call, until that ends. Only a part has more than batch 0.
weir_record_schema weir_schema_of(uint32_t batch);

/// In a probe: gives `weir check --connect --ddl` a statement that a writer would run.
void weir_schema_plan(const char *statement);

/// Only in native tests: sets the schema of all later batches.
void weir_schema_pretend(weir_record_schema schema);

#ifdef __cplusplus
}
#endif
