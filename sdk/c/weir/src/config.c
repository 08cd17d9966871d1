// Fills the sink's struct. The host has checked the config against the schema, but a native test
// has not. Errors name keys and never values, which may be secret.
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "internal.h"

const weir_field *weir_fields(const weir_plugin *plugin) {
    static const weir_field none = {0};
    return plugin->config ? plugin->config : &none;
}

static bool is_c_string(const weir_json *value) {
    return value->type == WEIR_JSON_STRING && strlen(value->text.data) == value->text.size;
}

static bool is_choice(const weir_field *field, const weir_json *value) {
    for (const char *const *choice = field->choices; choice && *choice; choice++) {
        if (weir_equals(value->text, *choice)) return true;
    }
    return !field->choices;
}

static bool fits(const weir_field *field, const weir_json *value) {
    const int64_t min = field->range.min, max = field->range.max;
    switch (field->type) {
    case WEIR_FIELD_STRING: return is_c_string(value) && is_choice(field, value);
    case WEIR_FIELD_BOOLEAN: return value->type == WEIR_JSON_TRUE || value->type == WEIR_JSON_FALSE;
    case WEIR_FIELD_INTEGER: {
        int64_t integer;
        return weir_json_integer(value, &integer) && (!weir_has_range(field) || (integer >= min && integer <= max));
    }
    case WEIR_FIELD_NUMBER: {
        const double number = value->type == WEIR_JSON_NUMBER ? strtod(value->text.data, NULL) : NAN;
        return isfinite(number) && (!weir_has_range(field) || (number >= (double)min && number <= (double)max));
    }
    case WEIR_FIELD_STRINGS:
        for (const weir_json *item = value->first; item; item = item->next) {
            if (!is_c_string(item)) return false;
        }
        return value->type == WEIR_JSON_ARRAY;
    case WEIR_FIELD_OBJECT: return value->type == WEIR_JSON_OBJECT;
    }
    return false;
}

static int refuse(const weir_field *field) {
    static const char *const types[] = {
        [WEIR_FIELD_STRING] = "text without zero bytes",
        [WEIR_FIELD_BOOLEAN] = "true or false",
        [WEIR_FIELD_INTEGER] = "a whole number of at most 64 bits",
        [WEIR_FIELD_NUMBER] = "a number",
        [WEIR_FIELD_STRINGS] = "a list of texts without zero bytes",
        [WEIR_FIELD_OBJECT] = "a mapping",
    };
    weir_buffer wanted = {0};
    weir_printf(&wanted, "%s", field->choices ? "one of:" : types[field->type]);
    for (const char *const *choice = field->choices; choice && *choice; choice++)
        weir_printf(&wanted, " `%s`", *choice);
    if (weir_has_range(field))
        weir_printf(&wanted, ", from %" PRId64 " to %" PRId64, field->range.min, field->range.max);
    const int result = FAIL(WEIR_REFUSED, "the config key `%s` takes %s", field->key, wanted.data);
    weir_buffer_free(&wanted);
    return result;
}

static void *member_of(const weir_instance *instance, const weir_field *field) {
    return (char *)instance->sink + field->offset;
}

static void store(void *member, weir_field_type type, const weir_json *value) {
    switch (type) {
    case WEIR_FIELD_STRING: *(const char **)member = value->text.data; break;
    case WEIR_FIELD_BOOLEAN: *(bool *)member = value->type == WEIR_JSON_TRUE; break;
    case WEIR_FIELD_INTEGER: weir_json_integer(value, member); break;
    case WEIR_FIELD_NUMBER: *(double *)member = strtod(value->text.data, NULL); break;
    case WEIR_FIELD_OBJECT: *(const weir_json **)member = value; break;
    case WEIR_FIELD_STRINGS:
        for (const weir_json *item = value->first; item; item = item->next) {
            weir_strings_add(member, "%s", item->text.data);
        }
        break;
    }
}

void weir_append_default(weir_buffer *buffer, const weir_field *field) {
    const size_t start = buffer->size;
    if (field->type == WEIR_FIELD_STRING) {
        weir_append_json(buffer, weir_text(field->default_value));
    } else {
        weir_printf(buffer, "%s", field->default_value);
    }
    weir_json *value = weir_json_parse(weir_text(buffer->data + start));
    if (!value || !fits(field, value)) {
        refuse(field);
        weir_panic("%s; correct its `.default_value`", weir_last_error.message);
    }
    weir_json_free(value);
}

static weir_json *read_defaults(const weir_field *fields) {
    weir_buffer text = {0};
    weir_printf(&text, "{");
    for (const weir_field *field = fields; field->key; field++) {
        if (!field->default_value) continue;
        weir_printf(&text, "%s\"%s\":", text.size > 1 ? "," : "", field->key);
        weir_append_default(&text, field);
    }
    weir_printf(&text, "}");
    weir_json *defaults = weir_json_parse(weir_contents(&text));
    weir_buffer_free(&text);
    return defaults;
}

int weir_config_read(weir_instance *instance) {
    const weir_field *fields = weir_fields(instance->plugin);
    instance->defaults = read_defaults(fields);
    instance->config = weir_json_parse(weir_text(instance->setup->config));
    if (!instance->config || instance->config->type != WEIR_JSON_OBJECT) {
        return FAIL(WEIR_REFUSED, "the config must be a JSON object");
    }
    for (const weir_json *member = instance->config->first; member; member = member->next) {
        const weir_field *field = fields;
        while (field->key && !weir_equals(member->key, field->key)) field++;
        if (field->key || weir_is_key_of_changes(instance->plugin, member->key)) continue;
        return FAIL(WEIR_REFUSED, "the config key `%s` is unknown; remove it", member->key.data);
    }
    for (const weir_field *field = fields; field->key; field++) {
        const weir_json *value = weir_json_get(instance->config, field->key);
        if (!value && field->required) return FAIL(WEIR_REFUSED, "the config lacks the key `%s`; add it", field->key);
        if (!value) value = weir_json_get(instance->defaults, field->key);
        if (!value) continue;
        if (!fits(field, value)) return refuse(field);
        store(member_of(instance, field), field->type, value);
    }
    return 0;
}

void weir_config_free(weir_instance *instance) {
    for (const weir_field *field = weir_fields(instance->plugin); field->key; field++) {
        if (field->type == WEIR_FIELD_STRINGS) weir_strings_free(member_of(instance, field));
    }
    weir_json_free(instance->config);
    weir_json_free(instance->defaults);
}
