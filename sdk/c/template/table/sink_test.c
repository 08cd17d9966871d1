#include <weir/test.h>

static void open_in_new_folder(weir_instance *sink) {
    WEIR_CHECK(weir_open(sink, &weir_export, weir_test_setup("{\"directory\":\"%s\"}", weir_test_folder())) == 0);
}

static void a_created_table_has_its_columns(void) {
    weir_instance sink = {0};
    open_in_new_folder(&sink);
    const weir_table_column column = {.name = "order id", .sql_type = "bigint"};
    const weir_table_change change = {.action = WEIR_CREATE, .columns = &column, .column_count = 1};
    weir_buffer statement = {0};
    weir_export.table.statement(sink.sink, &change, &statement);
    WEIR_CHECK(weir_execute(&sink, statement.data) == 0);

    weir_definition table = {0};
    WEIR_CHECK(weir_read_table(&sink, &table) == 0 && table.column_count == 1);
    WEIR_CHECK(strcmp(table.columns[0].name, "order id") == 0 && table.columns[0].type.size == 64);
    weir_definition_free(&table);
    weir_buffer_free(&statement);
    weir_close(&sink);
}

static void rows_show_after_their_commit(void) {
    weir_instance sink = {0};
    open_in_new_folder(&sink);
    const weir_transaction transaction = {.label = "t1"};
    const weir_rows rows = {.count = 1, .json = weir_text("{\"price\":1.50}\n")};
    const weir_strings columns = {(const char *[]){"price", "note", NULL}, 2};
    weir_page page = {0};
    WEIR_CHECK(weir_begin(&sink, transaction) == 0);
    WEIR_CHECK(weir_write(&sink, "t1", &rows) == 0);
    WEIR_CHECK(weir_precommit(&sink, "t1") == 0);
    WEIR_CHECK(weir_read_rows(&sink, &columns, true, &page) == 0 && page.count == 0);

    WEIR_CHECK(weir_commit(&sink, transaction, weir_contents(&sink.prepared.handle)) == WEIR_COMMITTED);
    WEIR_CHECK(weir_read_rows(&sink, &columns, true, &page) == 0 && page.count == 2);
    WEIR_CHECK(weir_equals(page.values[0], "1.50") && !page.values[1].data);
    weir_page_free(&page);
    weir_close(&sink);
}

int main(void) {
    a_created_table_has_its_columns();
    rows_show_after_their_commit();
}
