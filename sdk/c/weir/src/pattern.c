// Checks a plugin's definition, and picks its pattern.
#include "internal.h"

static void check_field(const weir_field *field, size_t sink_size) {
    const bool is_numeric = field->type == WEIR_FIELD_INTEGER || field->type == WEIR_FIELD_NUMBER;
    if (field->offset >= sink_size) weir_panic("weir_export needs `.size = sizeof(weir_sink)`");
    if (field->choices && field->type != WEIR_FIELD_STRING) {
        weir_panic("the config key `%s` is no string; remove its `.choices`", field->key);
    }
    if (weir_has_range(field) && (!is_numeric || field->range.min > field->range.max)) {
        weir_panic("the config key `%s` has a wrong `.range`; only numbers take one, as {min, max}", field->key);
    }
}

weir_pattern weir_pattern_of(const weir_plugin *plugin) {
    REQUIRE(name);
    REQUIRE(summary);
    REQUIRE(size);
    for (const weir_field *field = weir_fields(plugin); field->key; field++) check_field(field, plugin->size);

    const int patterns = !!plugin->staged.stage + !!plugin->keyed.put + !!plugin->deferred.send +
                         !!plugin->simple.write + !!plugin->bare.invoke + !!plugin->changes.upsert +
                         !!plugin->table.write;
    if (patterns != 1) {
        weir_panic("weir_export needs exactly one of `.staged.stage`, `.keyed.put`, `.changes.upsert`, "
                   "`.table.write`, `.deferred.send`, `.simple.write` and `.bare.invoke`");
    }
    if (plugin->staged.stage) return weir_staged_pattern(plugin);
    if (plugin->keyed.put) return weir_direct_pattern(WEIR_IDEMPOTENT);
    if (plugin->changes.upsert) return weir_changes_pattern(plugin);
    if (plugin->deferred.send) return (weir_pattern){.guarantee = WEIR_EXACTLY_ONCE};
    if (plugin->simple.write) return weir_direct_pattern(WEIR_AT_LEAST_ONCE);
    if (plugin->table.write) {
        REQUIRE(table.read_table);
        REQUIRE(table.choose_type);
        REQUIRE(table.statement);
        REQUIRE(table.execute);
        REQUIRE(table.read_rows);
    }
    return weir_bare_pattern(plugin);
}
