// Writes the JSON Schema of the config. Keys keep the order of their declaration.
#include <inttypes.h>

#include "internal.h"

// Starts an element of an array, or a member of an object.
static void separate(weir_buffer *out) {
    const char last = out->data[out->size - 1];
    if (last != '[' && last != '{') weir_printf(out, ",");
}

static void append_property(weir_buffer *out, const weir_field *field) {
    static const char *const types[] = {
        [WEIR_FIELD_STRING] = "string", [WEIR_FIELD_BOOLEAN] = "boolean", [WEIR_FIELD_INTEGER] = "integer",
        [WEIR_FIELD_NUMBER] = "number", [WEIR_FIELD_STRINGS] = "array",   [WEIR_FIELD_OBJECT] = "object",
    };
    weir_printf(out, "\"%s\":{\"type\":\"%s\"", field->key, types[field->type]);
    if (field->type == WEIR_FIELD_STRINGS) weir_printf(out, ",\"items\":{\"type\":\"string\"}");
    if (field->description) {
        weir_printf(out, ",\"description\":");
        weir_append_json(out, weir_text(field->description));
    }
    if (field->advice) {
        weir_printf(out, ",\"x-weir-write\":");
        weir_append_json(out, weir_text(field->advice));
    }
    if (field->choices) {
        weir_printf(out, ",\"enum\":[");
        for (const char *const *choice = field->choices; *choice; choice++) {
            separate(out);
            weir_append_json(out, weir_text(*choice));
        }
        weir_printf(out, "]");
    }
    if (weir_has_range(field)) {
        weir_printf(out, ",\"minimum\":%" PRId64 ",\"maximum\":%" PRId64, field->range.min, field->range.max);
    }
    if (field->default_value) {
        weir_printf(out, ",\"default\":");
        weir_append_default(out, field);
    }
    weir_printf(out, "%s}", field->secret ? ",\"writeOnly\":true" : "");
}

static void append_keys_of_changes(weir_buffer *out, const weir_plugin *plugin) {
    separate(out);
    weir_printf(out, "\"deleted\":{\"type\":[\"string\",\"boolean\"],\"description\":\"%s\"}",
                "The field that marks a delete, such as `__deleted`. With `false`, each record is a row.");
    if (!plugin->changes.compares_versions) return;
    const char *description =
        "The field with the version of a change, such as `__version`. The greatest version of a key wins.";
    separate(out);
    append_property(out, &(weir_field){.key = "version", .description = description});
}

void weir_append_schema(weir_buffer *buffer, const weir_plugin *plugin) {
    weir_printf(buffer, "{\"type\":\"object\",\"additionalProperties\":false,\"properties\":{");
    for (const weir_field *field = weir_fields(plugin); field->key; field++) {
        separate(buffer);
        append_property(buffer, field);
    }
    if (plugin->changes.upsert) append_keys_of_changes(buffer, plugin);
    weir_printf(buffer, "},\"required\":[");
    for (const weir_field *field = weir_fields(plugin); field->key; field++) {
        if (!field->required) continue;
        separate(buffer);
        weir_printf(buffer, "\"%s\"", field->key);
    }
    weir_printf(buffer, "]");
    if (plugin->changes.compares_versions) weir_printf(buffer, ",\"x-weir-checks-replay\":true");
    for (const char *const *hint = plugin->schema_hints; hint && *hint; hint++) weir_printf(buffer, ",%s", *hint);
    weir_printf(buffer, "}");
}
