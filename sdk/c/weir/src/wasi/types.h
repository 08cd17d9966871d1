// The layouts of the values in `weir:sink/types@0.3.0`. An enum is one byte, and a variant starts
// with one byte that says which case it is.
#pragma once

#include "abi.h"

typedef struct {
    const void *items;
    size_t count;
} abi_list;

typedef struct {
    bool is_some;
    uint32_t value;
} abi_optional;

typedef struct {
    weir_bytes name, why;
} abi_need;

typedef struct {
    weir_bytes name, version, summary, documentation, config_schema;
    uint8_t guarantee;
    abi_list handle_formats, needs;
} abi_description;

typedef struct {
    weir_bytes pipeline, sink;
    uint32_t lane, lanes;
    uint8_t role;
    struct {
        uint8_t format;
        abi_list columns;
    } input;
    weir_bytes config;
    uint32_t call_limit_ms;
    weir_bytes unordered;
    bool updates, replay;
} abi_setup;

typedef struct {
    weir_bytes target;
    bool ends, keys, timestamps, headers;
    uint32_t max_batch_bytes, max_batch_records;
    abi_optional prepared_lifetime_s;
    uint32_t settle_ms;
    abi_list also_known_as;
    abi_optional labels_kept_s;
    bool gaps, joint_commit;
    uint32_t max_transaction_records, max_transaction_bytes, max_part_bytes;
} abi_profile;

typedef struct {
    weir_bytes split;
    uint64_t first;
    uint32_t count;
    bool line_feeds;
    weir_column values;
    bool has_keys;
    weir_column keys;
    bool has_timestamps;
    abi_list timestamps;
    bool has_headers;
    weir_header_columns headers;
    abi_list numbers;
} abi_batch;

/// The arguments of `invoke`. They are too many to be passed one by one.
typedef struct {
    weir_bytes label;
    abi_batch batch;
} abi_invocation;

_Static_assert(sizeof(weir_column) == 24 && sizeof(abi_batch) == 160, "the layout is that of the contract");

typedef struct {
    uint32_t index;
    weir_bytes reason;
} abi_rejection;

typedef struct {
    weir_bytes handle;
    abi_optional records;
} abi_prepared;

typedef struct {
    weir_bytes label;
    uint64_t epoch;
    weir_bytes handle;
} abi_decided;

typedef struct {
    uint8_t kind;
    weir_bytes message, code;
    uint32_t retry_after_ms;
    bool has_cause;
    uint8_t cause;
} abi_error;

// The values of `weir:table/target@0.2.0`.

typedef struct {
    uint8_t kind;
    uint32_t size, scale;
} abi_data_type;

typedef struct {
    weir_bytes name, sql_type;
    abi_data_type type;
    bool not_null;
    uint8_t fill;
} abi_table_column;

typedef struct {
    weir_bytes name;
    abi_list columns, key;
    weir_bytes time_zone;
    uint32_t max_name_bytes;
    bool upserts, takes_json;
} abi_table;

typedef struct {
    abi_table_column column;
    abi_list validity, offsets, data;
} abi_values;

typedef struct {
    weir_bytes sql_type;
    abi_data_type held;
} abi_chosen_type;

typedef struct {
    bool is_some;
    weir_bytes text;
} abi_optional_text;

/// The result of every call but `describe`.
typedef struct {
    bool failed;
    union {
        abi_profile profile;
        abi_list rejections;
        abi_prepared prepared;
        uint8_t verdict;
        abi_list verdicts;
        abi_table table;
        abi_chosen_type chosen;
        abi_optional_text statement;
        abi_list rows;
        abi_error error;
    };
} abi_answer;
