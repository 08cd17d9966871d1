// The pattern for tables. The host checks each value, plans the changes of the table, and adds the options
// for tables to the sink's config. The contract `weir:table` has the exact rules.
#pragma once

#include "batch.h"
#include "bytes.h"
#include "config.h"

#ifdef __cplusplus
extern "C" {
#endif

/// What a column holds, and how to read its values.
typedef enum {
    WEIR_KIND_OTHER,           ///< weir_cell_bytes: the field's text, which the target must judge.
    WEIR_KIND_BOOLEAN,         ///< weir_cell_integer: 0 or 1.
    WEIR_KIND_SIGNED,          ///< weir_cell_integer.
    WEIR_KIND_UNSIGNED,        ///< weir_cell_integer, cast to uint64_t.
    WEIR_KIND_DECIMAL,         ///< weir_cell_bytes: text.
    WEIR_KIND_FLOAT,           ///< weir_cell_double.
    WEIR_KIND_DOUBLE,          ///< weir_cell_double.
    WEIR_KIND_TEXT,            ///< weir_cell_bytes: UTF-8.
    WEIR_KIND_BYTES,           ///< weir_cell_bytes.
    WEIR_KIND_UUID,            ///< weir_cell_bytes: text.
    WEIR_KIND_JSON,            ///< weir_cell_bytes: text.
    WEIR_KIND_DATE,            ///< weir_cell_integer: days since 1970.
    WEIR_KIND_TIME,            ///< weir_cell_integer: microseconds since midnight.
    WEIR_KIND_LOCAL_TIMESTAMP, ///< weir_cell_integer: microseconds since 1970 on a wall clock.
    WEIR_KIND_TIMESTAMP,       ///< weir_cell_integer: microseconds since 1970 UTC.
} weir_kind;

typedef struct {
    weir_kind kind;
    uint32_t size;  ///< The bits of an integer, or the most digits or characters, where 0 is no limit.
    uint32_t scale; ///< The digits after the point, of a decimal or of the seconds of a time.
} weir_data_type;

/// What a column gets in a new row that has no value for it.
typedef enum { WEIR_FILL_NULL, WEIR_FILL_DEFAULT, WEIR_FILL_SEQUENCE, WEIR_FILL_GENERATED } weir_fill;

typedef struct {
    const char *name;
    const char *sql_type; ///< The type as the target writes it in a statement.
    weir_data_type type;
    bool not_null;
    weir_fill fill;
} weir_table_column;

/// A table, and what the sink can do with it. A table without columns does not exist.
typedef struct {
    weir_buffer name;           ///< As a statement writes it. Messages show it, too.
    weir_table_column *columns; ///< Fill it with weir_add_column.
    size_t column_count;
    weir_strings key;        ///< The columns of the primary key, in its order.
    weir_buffer time_zone;   ///< The zone in which the target reads a time without an offset, if that is known.
    uint32_t max_name_bytes; ///< Limits a column's name. 0 is no limit.
    bool upserts;            ///< Promises that `write` applies the key, version, updates and deletes of its rows.
    bool takes_json;         ///< Asks for the rows' `json` in place of the columns' values.
} weir_definition;

/// Appends a column, with copies of its strings.
void weir_add_column(weir_definition *table, weir_table_column column);

/// The SDK calls this after `read_table`.
void weir_definition_free(weir_definition *table);

typedef enum {
    WEIR_CREATE,        ///< Creates the table with `columns` and `key`.
    WEIR_ADD_COLUMN,    ///< Adds the one column. Stored and later rows get `default_value`, unless that is NULL.
    WEIR_CHANGE_TYPE,   ///< Gives the one column its new type, and casts its stored values.
    WEIR_ALLOW_NULL,    ///< Lets the one column hold NULL.
    WEIR_RENAME_COLUMN, ///< Renames the one column to `new_name`.
    WEIR_MOVE_ASIDE,    ///< Renames the table, by adding `new_name` to its name.
    WEIR_TRUNCATE,      ///< Removes all rows.
} weir_action;

/// A change of the table that the host has planned.
typedef struct {
    weir_action action;
    const weir_table_column *columns;
    size_t column_count;
    weir_strings key;
    const char *new_name;
    const char *default_value; ///< As text, which the sink must quote.
    const char *standard_sql;  ///< The change as a statement, with column names in double quotes.
} weir_table_change;

/// The values of one column, in Arrow's buffers.
typedef struct {
    weir_table_column column;
    const uint8_t *validity;
    const uint32_t *offsets;
    const uint8_t *data;
} weir_values;

/// Checked rows that fill the same columns. In a new row, the other columns get their defaults.
typedef struct {
    uint32_t count;
    const weir_values *columns;
    size_t column_count;
    weir_bytes json;         ///< With `takes_json`: a line with a JSON object for each row.
    weir_strings key;        ///< If empty, append the rows. Otherwise apply them in order, each to the row of its key.
    const char *version;     ///< NULL, or a column. Skip a row or a delete if the stored row has a greater value there.
    weir_strings updated;    ///< The columns to set in a stored row. One that is not in `columns` gets its default.
    const uint8_t *deletes;  ///< Read it with weir_bit. A delete has only its key and its version.
    const weir_batch *batch; ///< Only for weir_reject, which takes the index of a row.
} weir_rows;

static inline bool weir_bit(const uint8_t *bitmap, uint32_t row) {
    return ((uint32_t)bitmap[row / 8] >> (row % 8) & 1U) == 1;
}
static inline bool weir_is_null(const weir_values *values, uint32_t row) { return !weir_bit(values->validity, row); }

/// These read a value that is not NULL. weir_kind says which one fits a column.
int64_t weir_cell_integer(const weir_values *values, uint32_t row);
double weir_cell_double(const weir_values *values, uint32_t row);
weir_bytes weir_cell_bytes(const weir_values *values, uint32_t row);

/// Rows that a sink has read back.
typedef struct {
    weir_bytes *values; ///< Row after row.
    size_t count, capacity;
    size_t bytes; ///< End the page once this is a mebibyte or more.
} weir_page;

/// Appends a copy of the target's own text for a value, or a null. Bytes are hexadecimal, and times are ISO 8601.
void weir_page_add(weir_page *page, weir_bytes text);

/// The SDK calls this after `read_rows`.
void weir_page_free(weir_page *page);

/// Fill it in beside `bare`, which then has no `invoke`. The project's Makefile needs `PATTERN := table`.
typedef struct {
    /// Reads the table's definition, also if it does not exist. No transaction is open.
    int (*read_table)(weir_sink *sink, weir_definition *table);
    /// Writes the SQL type for a new column, and returns what that type holds.
    weir_data_type (*choose_type)(weir_sink *sink, weir_data_type wanted, bool is_key, weir_buffer *sql_type);
    /// Writes a change in the target's dialect, or nothing if the target cannot make it.
    void (*statement)(weir_sink *sink, const weir_table_change *change, weir_buffer *statement);
    /// Runs a result of `statement`, at once and durably.
    int (*execute)(weir_sink *sink, const char *statement);
    /// Writes rows into the open transaction.
    int (*write)(weir_sink *sink, const char *label, const weir_rows *rows);
    /// Adds these columns of the next committed rows to the page, and nothing at the end. `is_first` starts anew.
    int (*read_rows)(weir_sink *sink, const weir_strings *columns, bool is_first, weir_page *page);
} weir_table;

#ifdef __cplusplus
}
#endif
