// Reads the values of a change by their types. No integer passes through a float.
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <strings.h>

#include "changes.h"

weir_bytes weir_word_of(const weir_json *value) {
    if (!value) return weir_text(NULL);
    if (value->type == WEIR_JSON_TRUE) return weir_text("true");
    return value->type == WEIR_JSON_FALSE ? weir_text("false") : value->text;
}

static bool is_one_of(weir_bytes word, const char *const *words) {
    while (*words && !weir_equals(word, *words)) words++;
    return *words != NULL;
}

static bool is_no_number(weir_bytes word) { return is_one_of(word, WEIR_LIST("NaN", "Infinity", "-Infinity")); }

// By JSON's grammar.
static bool is_number(weir_bytes word) {
    weir_json *tree = weir_json_parse(word);
    const bool result = tree && tree->type == WEIR_JSON_NUMBER && tree->text.size == word.size;
    weir_json_free(tree);
    return result;
}

bool weir_read_boolean(weir_bytes word, bool *truth) {
    static const char *const words[] = {"false", "f", "0", "true", "t", "1"};
    for (size_t i = 0; word.data && i < COUNT(words); i++) {
        *truth = i >= COUNT(words) / 2;
        if (word.size == strlen(words[i]) && strcasecmp(word.data, words[i]) == 0) return true;
    }
    return false;
}

bool weir_read_integer(weir_bytes word, int64_t *integer) {
    if (!is_number(word)) return false;
    char *end;
    errno = 0;
    *integer = strtoll(word.data, &end, 10);
    return errno == 0 && (*end == '\0' || (*end == '.' && end[1 + strspn(end + 1, "0")] == '\0'));
}

// Refuses an integer that would lose a digit. Zeros at its end may stand for any digits.
static bool read_float(weir_bytes word, double *number) {
    if (!is_number(word)) return false;
    *number = strtod(word.data, NULL);
    int64_t exact;
    if (strchr(word.data, '.') || !weir_read_integer(word, &exact)) return isfinite(*number);
    double unit = 1;
    for (size_t at = word.size; at > 0 && word.data[at - 1] == '0'; at--) unit *= 10;
    // Both parts are exact in a double.
    const int64_t low = exact % INT64_C(0x100000000);
    return fabs(*number - (double)(exact - low) - (double)low) < unit;
}

static void append_tree(weir_buffer *out, const weir_json *value) {
    const bool is_object = value->type == WEIR_JSON_OBJECT;
    if (value->type == WEIR_JSON_STRING || value->type == WEIR_JSON_NULL) {
        weir_append_json(out, value->text);
    } else if (is_object || value->type == WEIR_JSON_ARRAY) {
        weir_append(out, is_object ? "{" : "[", 1);
        for (const weir_json *child = value->first; child; child = child->next) {
            if (is_object) weir_append_json(out, child->key);
            if (is_object) weir_append(out, ":", 1);
            append_tree(out, child);
            if (child->next) weir_append(out, ",", 1);
        }
        weir_append(out, is_object ? "}" : "]", 1);
    } else {
        weir_append(out, weir_word_of(value).data, weir_word_of(value).size);
    }
}

static void read_untyped(const weir_json *value, weir_row_field *field) {
    const bool is_whole = value->type == WEIR_JSON_NUMBER && !strpbrk(value->text.data, ".eE");
    if (value->type == WEIR_JSON_TRUE || value->type == WEIR_JSON_FALSE) {
        field->type = WEIR_VALUE_BOOLEAN;
        field->boolean = value->type == WEIR_JSON_TRUE;
    } else if (value->type == WEIR_JSON_ARRAY || value->type == WEIR_JSON_OBJECT) {
        field->type = WEIR_VALUE_NESTED;
        field->nested = value;
    } else if (is_whole && weir_read_integer(value->text, &field->integer)) {
        field->type = WEIR_VALUE_INTEGER;
    } else if (value->type != WEIR_JSON_NULL) {
        const bool is_float = value->type == WEIR_JSON_NUMBER && !is_whole && read_float(value->text, &field->number);
        field->type = is_float ? WEIR_VALUE_FLOAT : WEIR_VALUE_TEXT;
        field->text = value->text;
    }
}

static bool read_single(weir_bytes family, weir_bytes word, weir_row_field *field, weir_buffer *json) {
    if (weir_equals(family, "boolean")) {
        field->type = WEIR_VALUE_BOOLEAN;
        if (!weir_read_boolean(word, &field->boolean)) return false;
        weir_printf(json, "%s", field->boolean ? "true" : "false");
        return true;
    }
    if (is_one_of(family, WEIR_LIST("int", "long"))) {
        field->type = WEIR_VALUE_INTEGER;
        if (!weir_read_integer(word, &field->integer)) return false;
        weir_printf(json, "%" PRId64, field->integer);
        return weir_equals(family, "long") || (field->integer >= INT32_MIN && field->integer <= INT32_MAX);
    }
    field->text = word;
    if (is_one_of(family, WEIR_LIST("float", "double"))) {
        field->type = WEIR_VALUE_FLOAT;
        field->number = strtod(word.data, NULL);
        weir_printf(json, is_no_number(word) ? "\"%s\"" : "%s", word.data);
        return is_no_number(word) || read_float(word, &field->number);
    }
    field->type = WEIR_VALUE_TEXT;
    weir_append_json(json, word);
    return !weir_equals(family, "decimal") || is_no_number(word) || is_number(word);
}

bool weir_read_typed(weir_bytes type, weir_json *value, weir_row_field *field, weir_buffer *json) {
    weir_bytes family = {type.data, 0};
    while (family.size < type.size && !strchr("(<", type.data[family.size])) family.size++;
    field->name = value->key;
    if (weir_equals(family, "uuid")) {
        char *owned = (char *)value->text.data;
        for (size_t at = 0; at < value->text.size; at++) owned[at] = (char)tolower((unsigned char)owned[at]);
    }
    const char *const *singles =
        WEIR_LIST("boolean", "int", "long", "float", "double", "decimal", "string", "bytes", "uuid");
    if (value->type != WEIR_JSON_NULL && is_one_of(family, singles)) {
        const weir_bytes word = weir_word_of(value);
        return word.data && read_single(family, word, field, json);
    }
    read_untyped(value, field);
    append_tree(json, value);
    if (value->type == WEIR_JSON_NULL) return true;
    if (weir_equals(family, "list")) return value->type == WEIR_JSON_ARRAY;
    return !is_one_of(family, WEIR_LIST("map", "struct")) || value->type == WEIR_JSON_OBJECT;
}
