// Turns records into changes, and refuses a pipeline that would give a wrong copy.
#include <inttypes.h>
#include <stdlib.h>

#include "changes.h"

#define NO_KEY "the records have no key; declare it in the pipeline, as in `types: { id: long key }`"
#define UNORDERED "an older change of a key can arrive after a newer one: %s"
// For `%.*s`.
#define SHOWN(bytes) (int)(bytes).size, (bytes).data

// What the records of a batch share.
typedef struct {
    const char *mark, *version; // They name fields, or are NULL.
    weir_record_schema schema;
    weir_bytes *key; // The sorted names of its columns.
    size_t key_count;
} table;

bool weir_is_key_of_changes(const weir_plugin *plugin, weir_bytes key) {
    if (!plugin->changes.upsert) return false;
    return weir_equals(key, "deleted") || (plugin->changes.compares_versions && weir_equals(key, "version"));
}

static table table_of(const weir_instance *instance) {
    const weir_bytes mark = weir_word_of(weir_json_get(instance->config, "deleted"));
    const weir_json *version = weir_json_get(instance->config, "version");
    return (table){
        // An option on Flink is always a string.
        .mark = weir_equals(mark, "false") ? NULL : mark.data,
        .version = instance->plugin->changes.compares_versions ? weir_word_of(version).data : NULL,
        .schema = weir_schema_of(0),
    };
}

int weir_changes_check(const weir_instance *instance) {
    const weir_json *deleted = weir_json_get(instance->config, "deleted");
    if (deleted && deleted->type != WEIR_JSON_FALSE && deleted->type != WEIR_JSON_STRING) {
        return FAIL(WEIR_REFUSED, "`deleted` takes the name of a field, such as `__deleted`, or `false`");
    }
    const weir_setup *setup = instance->setup;
    const bool has_types = weir_schema_ask(true);
    if (setup->role == WEIR_COMMITTER) return 0;
    if (setup->format != WEIR_JSON) {
        return FAIL(WEIR_REFUSED,
                    "changes must be JSON; set the source's `format`, or add the step `format: { to: json }`");
    }
    const table own = table_of(instance);
    bool may_have_key = has_types && own.schema.count == 0;
    for (size_t i = 0; i < own.schema.count; i++) may_have_key |= own.schema.columns[i].key;
    if (!may_have_key) return FAIL(WEIR_REFUSED, NO_KEY);
    if (own.version) return 0;
    if (setup->replay && own.mark) {
        return FAIL(
            WEIR_REFUSED,
            "without `version`, a replayed change could undo a newer one; update those rows at the source instead");
    }
    if (setup->unordered && !setup->replay) return FAIL(WEIR_REFUSED, UNORDERED, setup->unordered);
    if (setup->unordered) weir_warn(UNORDERED, setup->unordered);
    return 0;
}

static int by_name(const void *one, const void *other) {
    return weir_compare(*(const weir_bytes *)one, *(const weir_bytes *)other);
}

static int find_key(table *own, weir_buffer *earlier) {
    for (size_t i = 0; i < own->schema.count; i++) {
        if (own->schema.columns[i].key) own->key[own->key_count++] = own->schema.columns[i].name;
    }
    if (own->key_count == 0) return FAIL(WEIR_REFUSED, NO_KEY);
    qsort(own->key, own->key_count, sizeof *own->key, by_name);
    weir_buffer names = {0};
    for (size_t i = 0; i < own->key_count; i++) weir_printf(&names, "%s%.*s", i > 0 ? ", " : "", SHOWN(own->key[i]));
    if (!earlier->data) weir_printf(earlier, "%s", names.data);
    int result = 0;
    if (!weir_equals(weir_contents(&names), earlier->data)) {
        result =
            FAIL(WEIR_REFUSED,
                 "the key was (%s), and is now (%s), so old rows would stay; declare one key in the pipeline's `types`",
                 earlier->data, names.data);
    }
    weir_buffer_free(&names);
    return result;
}

// Fields usually come in the order of the columns, so the search begins at `guess`.
static weir_schema_column column_of(weir_record_schema schema, weir_bytes name, size_t guess) {
    for (size_t i = 0; i < schema.count; i++) {
        const weir_schema_column *column = &schema.columns[(guess + i) % schema.count];
        if (weir_compare(column->name, name) == 0) return *column;
    }
    return (weir_schema_column){.name = name, .type = weir_text("")};
}

static weir_row_field field_of(weir_row row, weir_bytes name) {
    for (size_t i = row.count; i > 0; i--) {
        if (weir_compare(row.fields[i - 1].name, name) == 0) return row.fields[i - 1];
    }
    return (weir_row_field){.name = name};
}

// These three return false after they have rejected the record.

static bool read_marks(const table *own, weir_read_change *read) {
    if (own->mark && !weir_read_boolean(weir_word_of(weir_json_get(read->tree, own->mark)), &read->is_delete)) {
        weir_reject_change(
            &read->change,
            "the field %s is missing, or neither true nor false; keep it in each `map` step, or correct `deleted`",
            own->mark);
        return false;
    }
    if (own->version && !weir_read_integer(weir_word_of(weir_json_get(read->tree, own->version)), &read->version)) {
        weir_reject_change(&read->change, "the field %s is missing, or no long, but `version` needs it in every record",
                           own->version);
        return false;
    }
    read->change.version = own->version ? &read->version : NULL;
    return true;
}

static bool read_row(const table *own, weir_read_change *read) {
    size_t count = own->key_count;
    for (const weir_json *member = read->tree->first; member; member = member->next) count++;
    read->fields = weir_allocate(count, sizeof *read->fields);
    weir_row_field *row = read->fields + own->key_count;
    count = 0;
    weir_append(&read->json, "{", 1);
    for (weir_json *member = read->tree->first; member; member = member->next) {
        const weir_schema_column column = column_of(own->schema, member->key, count);
        if ((own->mark && weir_equals(member->key, own->mark)) || (read->is_delete && !column.key)) continue;
        if (count > 0) weir_append(&read->json, ",", 1);
        weir_append_json(&read->json, member->key);
        weir_append(&read->json, ":", 1);
        if (!weir_read_typed(column.type, member, &row[count++], &read->json)) {
            weir_reject_change(&read->change, "column %s: the value does not fit the type %.*s", member->key.data,
                               SHOWN(column.type));
            return false;
        }
    }
    weir_append(&read->json, "}", 1);
    read->change.row = (weir_row){row, count};
    read->change.json = weir_contents(&read->json);
    return true;
}

static bool check_columns(const table *own, const weir_read_change *read) {
    for (size_t i = 0; i < own->schema.count; i++) {
        const weir_schema_column column = own->schema.columns[i];
        const bool is_needed = column.key || (column.required && !read->is_delete);
        if (!is_needed || (own->mark && weir_equals(column.name, own->mark))) continue;
        const weir_value_type type = field_of(read->change.row, column.name).type;
        if (type == WEIR_VALUE_NULL || (type == WEIR_VALUE_NESTED && column.key)) {
            const char *why =
                type == WEIR_VALUE_NULL ? "the value is missing or null" : "a key cannot be a list or an object";
            weir_reject_change(&read->change, "column %.*s: %s", SHOWN(column.name), why);
            return false;
        }
    }
    return true;
}

static void read_key(const table *own, weir_read_change *read) {
    weir_buffer *text = &read->key_text;
    for (size_t i = 0; i < own->key_count; i++) {
        const weir_row_field field = read->fields[i] = field_of(read->change.row, own->key[i]);
        if (i > 0) weir_append(text, ",", 1);
        if (field.type == WEIR_VALUE_INTEGER) {
            weir_printf(text, "%" PRId64, field.integer);
        } else if (field.type == WEIR_VALUE_BOOLEAN) {
            weir_printf(text, "%s", field.boolean ? "true" : "false");
        }
        for (size_t at = 0; at < field.text.size; at++) {
            const char letter = field.text.data[at];
            if (own->key_count > 1 && (letter == '\\' || letter == ',')) weir_append(text, "\\", 1);
            weir_append(text, &letter, 1);
        }
    }
    read->change.key = (weir_row){read->fields, own->key_count};
    read->change.key_text = weir_contents(text);
}

static int read_change(const table *own, bool expects_marks, weir_read_change *read) {
    const weir_bytes record = weir_value(read->change.batch, read->change.index);
    read->tree = weir_json_parse(record);
    if (!record.data) {
        weir_reject_change(&read->change, "the value is null; if it is a tombstone, set `changes` at the source");
    } else if (!read->tree || read->tree->type != WEIR_JSON_OBJECT) {
        weir_reject_change(&read->change, "the record is no JSON object of valid Unicode, with at most 128 levels");
    } else if (!expects_marks && weir_json_get(read->tree, "__deleted")) {
        return FAIL(WEIR_REFUSED, "the records have the field `__deleted`; write `deleted: __deleted` in the config, "
                                  "or `deleted: false` to keep every change as a row");
    } else if (read_marks(own, read) && read_row(own, read) && check_columns(own, read)) {
        read_key(own, read);
    }
    return 0;
}

int weir_read_changes(weir_instance *instance, const weir_batch *batch, weir_read_change *all) {
    table own = table_of(instance);
    own.key = weir_allocate(own.schema.count + 1, sizeof *own.key);
    const bool expects_marks = weir_json_get(instance->config, "deleted") != NULL;
    int result = find_key(&own, &instance->changes.key);
    for (uint32_t i = 0; result == 0 && i < batch->count; i++) {
        all[i].change = (weir_change){.batch = batch, .index = i};
        result = read_change(&own, expects_marks, &all[i]);
    }
    free(own.key);
    return result;
}

void weir_read_change_free(weir_read_change *read) {
    weir_json_free(read->tree);
    free(read->fields);
    weir_buffer_free(&read->key_text);
    weir_buffer_free(&read->json);
}
