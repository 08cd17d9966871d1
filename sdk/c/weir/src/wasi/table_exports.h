// The functions of `weir:table/target@0.2.0`. Only exports.c includes this file, whose helpers it uses.
#pragma once

#define EXPORT_TABLE(name, wit_name) EXPORT_AS(name, "weir:table/target@0.2.0#" wit_name)

static abi_data_type lower_type(weir_data_type type) {
    return (abi_data_type){(uint8_t)type.kind, type.size, type.scale};
}

static weir_table_column lift_column(const abi_table_column *column) {
    return (weir_table_column){
        .name = weir_lend_text(column->name.data, column->name.size),
        .sql_type = weir_lend_text(column->sql_type.data, column->sql_type.size),
        .type = {column->type.kind, column->type.size, column->type.scale},
        .not_null = column->not_null,
        .fill = column->fill,
    };
}

static abi_table lend_table(const weir_definition *table) {
    abi_table_column *columns = weir_lend(table->column_count * sizeof *columns);
    for (size_t i = 0; i < table->column_count; i++) {
        const weir_table_column *own = &table->columns[i];
        columns[i] = (abi_table_column){lend_string(own->name), lend_string(own->sql_type), lower_type(own->type),
                                        own->not_null, (uint8_t)own->fill};
    }
    return (abi_table){
        .name = lend_string(table->name.data),
        .columns = {columns, table->column_count},
        .key = lend_strings(table->key.items),
        .time_zone = lend_string(table->time_zone.data),
        .max_name_bytes = table->max_name_bytes,
        .upserts = table->upserts,
        .takes_json = table->takes_json,
    };
}

EXPORT_TABLE(read_table, "read-table") abi_answer *weir_export_read_table(void) {
    weir_definition table = {0};
    abi_answer *answer = answer_for(weir_read_table(&instance, &table));
    if (!answer->failed) answer->table = lend_table(&table);
    weir_definition_free(&table);
    return answer;
}

EXPORT_TABLE(choose_type, "choose-type")
abi_answer *weir_export_choose_type(weir_kind kind, uint32_t size, uint32_t scale, bool is_key) {
    weir_buffer sql_type = {0};
    const weir_data_type wanted = {kind, size, scale};
    const weir_data_type held = weir_export.table.choose_type(instance.sink, wanted, is_key, &sql_type);
    abi_answer *answer = answer_for(0);
    answer->chosen = (abi_chosen_type){lend_string(sql_type.data), lower_type(held)};
    weir_buffer_free(&sql_type);
    return answer;
}

EXPORT_TABLE(statement, "statement")
abi_answer *weir_export_statement(weir_action action, const abi_table_column *given, size_t count,
                                  const weir_bytes *key, size_t key_count, const char *name, size_t name_size,
                                  bool has_default, const char *value, size_t value_size, const char *sql,
                                  size_t sql_size) {
    weir_table_column *columns = weir_lend(count * sizeof *columns);
    for (size_t i = 0; i < count; i++) columns[i] = lift_column(&given[i]);
    weir_table_change change = {
        .action = action,
        .columns = columns,
        .column_count = count,
        .key = lift_strings(key, key_count),
        .new_name = weir_lend_text(name, name_size),
        .default_value = has_default ? weir_lend_text(value, value_size) : NULL,
        .standard_sql = weir_lend_text(sql, sql_size),
    };
    weir_buffer statement = {0};
    weir_export.table.statement(instance.sink, &change, &statement);
    abi_answer *answer = answer_for(0);
    answer->statement = (abi_optional_text){statement.size > 0, lend_string(statement.data)};
    weir_buffer_free(&statement);
    weir_strings_free(&change.key);
    return answer;
}

EXPORT_TABLE(execute, "execute") abi_answer *weir_export_execute(const char *statement, size_t size) {
    return answer_for(weir_execute(&instance, weir_lend_text(statement, size)));
}

EXPORT_TABLE(write, "write")
abi_answer *weir_export_write(const char *label, size_t label_size, uint32_t count, const abi_values *given,
                              size_t column_count, const char *json, size_t json_size, const weir_bytes *key,
                              size_t key_count, bool has_version, const char *version, size_t version_size,
                              const weir_bytes *updated, size_t updated_count, const uint8_t *deletes,
                              size_t deletes_size) {
    (void)deletes_size;
    weir_values *columns = weir_lend(column_count * sizeof *columns);
    for (size_t i = 0; i < column_count; i++) {
        const abi_values *own = &given[i];
        columns[i] = (weir_values){lift_column(&own->column), own->validity.items, own->offsets.items, own->data.items};
    }
    weir_rows rows = {
        .count = count,
        .columns = columns,
        .column_count = column_count,
        .json = {json, json_size},
        .key = lift_strings(key, key_count),
        .version = has_version ? weir_lend_text(version, version_size) : NULL,
        .updated = lift_strings(updated, updated_count),
        .deletes = deletes,
    };
    const int result = weir_write(&instance, weir_lend_text(label, label_size), &rows);
    weir_strings_free(&rows.key);
    weir_strings_free(&rows.updated);
    return answer_with_rejections(result);
}

static abi_list lend_rows(const weir_page *page, size_t width) {
    abi_optional_text *values = weir_lend(page->count * sizeof *values);
    for (size_t i = 0; i < page->count; i++) {
        values[i] = (abi_optional_text){page->values[i].data != NULL, lend_utf8(page->values[i])};
    }
    const size_t count = page->count / width;
    abi_list *rows = weir_lend(count * sizeof *rows);
    for (size_t i = 0; i < count; i++) rows[i] = (abi_list){values + i * width, width};
    return (abi_list){rows, count};
}

EXPORT_TABLE(read_rows, "read-rows")
abi_answer *weir_export_read_rows(const weir_bytes *names, size_t count, uint32_t number) {
    weir_strings columns = lift_strings(names, count);
    weir_page page = {0};
    abi_answer *answer = answer_for(weir_read_rows(&instance, &columns, number == 0, &page));
    if (!answer->failed && count > 0) answer->rows = lend_rows(&page, count);
    weir_page_free(&page);
    weir_strings_free(&columns);
    return answer;
}
