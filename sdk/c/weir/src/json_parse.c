// Reads JSON into a tree. Every read goes through peek or checks `end`, so no terminator is needed.
#include <stdlib.h>

#include "internal.h"

typedef struct {
    const char *at;
    const char *end;
    weir_buffer scratch;
} reader;

// Gives -1 at the end.
static int peek(const reader *in) { return in->at < in->end ? (uint8_t)*in->at : -1; }

static bool take(reader *in, const char *word) {
    const size_t size = strlen(word);
    if ((size_t)(in->end - in->at) < size || memcmp(in->at, word, size) != 0) return false;
    in->at += size;
    return true;
}

// Returns the position of the next byte in `set`, or -1.
static int take_one_of(reader *in, const char *set) {
    const char *found = peek(in) > 0 ? strchr(set, peek(in)) : NULL;
    if (!found) return -1;
    in->at++;
    return (int)(found - set);
}

static bool take_many_of(reader *in, const char *set) {
    bool any = false;
    while (take_one_of(in, set) >= 0) any = true;
    return any;
}

static void skip_space(reader *in) { take_many_of(in, " \t\r\n"); }

static bool take_digits(reader *in) { return take_many_of(in, "0123456789"); }

static weir_bytes own(weir_bytes bytes) { return (weir_bytes){weir_copy(bytes), bytes.size}; }

static bool read_number(reader *in, weir_bytes *text) {
    const char *start = in->at;
    take(in, "-");
    if (!take(in, "0") && !take_digits(in)) return false;
    if (take(in, ".") && !take_digits(in)) return false;
    if (take_one_of(in, "eE") >= 0) {
        take_one_of(in, "+-");
        if (!take_digits(in)) return false;
    }
    *text = own((weir_bytes){start, (size_t)(in->at - start)});
    return true;
}

static bool read_hex(reader *in, uint32_t *unit) {
    *unit = 0;
    for (int i = 0; i < 4; i++) {
        const int digit = take_one_of(in, "0123456789abcdefABCDEF");
        if (digit < 0) return false;
        *unit = (*unit * 16) + (uint32_t)(digit < 16 ? digit : digit - 6);
    }
    return true;
}

static void append_utf8(weir_buffer *out, uint32_t point) {
    static const uint8_t leads[] = {0x00, 0xC0, 0xE0, 0xF0};
    const size_t rest = (size_t)(point >= 0x80) + (size_t)(point >= 0x800) + (size_t)(point >= 0x10000);
    char *bytes = weir_extend(out, rest + 1);
    for (size_t i = rest; i > 0; i--, point >>= 6) bytes[i] = (char)(0x80 | (point & 0x3F));
    bytes[0] = (char)(leads[rest] | point);
}

static bool read_escape(reader *in) {
    const int simple = take_one_of(in, "\"\\/bfnrt");
    if (simple >= 0) {
        weir_append(&in->scratch, &"\"\\/\b\f\n\r\t"[simple], 1);
        return true;
    }
    uint32_t point;
    if (!take(in, "u") || !read_hex(in, &point)) return false;
    if (point >= 0xD800 && point <= 0xDFFF) {
        uint32_t low;
        if (point > 0xDBFF || !take(in, "\\u") || !read_hex(in, &low) || low < 0xDC00 || low > 0xDFFF) return false;
        point = 0x10000 + ((point - 0xD800) << 10) + (low - 0xDC00);
    }
    append_utf8(&in->scratch, point);
    return true;
}

static bool read_string(reader *in, weir_bytes *text) {
    if (!take(in, "\"")) return false;
    weir_clear(&in->scratch);
    while (!take(in, "\"")) {
        if (take(in, "\\")) {
            if (!read_escape(in)) return false;
            continue;
        }
        const size_t length = peek(in) < ' ' ? 0 : weir_utf8_length(in->at, (size_t)(in->end - in->at));
        if (length == 0) return false;
        weir_append(&in->scratch, in->at, length);
        in->at += length;
    }
    *text = own(weir_contents(&in->scratch));
    return true;
}

static bool read_value(reader *in, weir_json *value, int depth);

// Each child joins the tree before it is read, so that a failure leaves nothing else to free.
static bool read_children(reader *in, weir_json *parent, const char *closer, int depth) {
    if (depth > WEIR_JSON_DEPTH) return false;
    skip_space(in);
    if (take(in, closer)) return true;
    weir_json **link = &parent->first;
    do {
        weir_json *child = weir_allocate(1, sizeof *child);
        *link = child;
        link = &child->next;
        if (parent->type == WEIR_JSON_OBJECT) {
            skip_space(in);
            if (!read_string(in, &child->key)) return false;
            skip_space(in);
            if (!take(in, ":")) return false;
        }
        if (!read_value(in, child, depth)) return false;
        skip_space(in);
    } while (take(in, ","));
    return take(in, closer);
}

static weir_json_type type_of(int first_byte) {
    switch (first_byte) {
    case 'n': return WEIR_JSON_NULL;
    case 'f': return WEIR_JSON_FALSE;
    case 't': return WEIR_JSON_TRUE;
    case '"': return WEIR_JSON_STRING;
    case '[': return WEIR_JSON_ARRAY;
    case '{': return WEIR_JSON_OBJECT;
    default: return WEIR_JSON_NUMBER;
    }
}

static bool read_value(reader *in, weir_json *value, int depth) {
    skip_space(in);
    value->type = type_of(peek(in));
    switch (value->type) {
    case WEIR_JSON_NULL: return take(in, "null");
    case WEIR_JSON_FALSE: return take(in, "false");
    case WEIR_JSON_TRUE: return take(in, "true");
    case WEIR_JSON_NUMBER: return read_number(in, &value->text);
    case WEIR_JSON_STRING: return read_string(in, &value->text);
    case WEIR_JSON_ARRAY: return take(in, "[") && read_children(in, value, "]", depth + 1);
    case WEIR_JSON_OBJECT: return take(in, "{") && read_children(in, value, "}", depth + 1);
    }
    return false;
}

weir_json *weir_json_parse(weir_bytes text) {
    if (!text.data) return NULL;
    reader in = {.at = text.data, .end = text.data + text.size};
    weir_json *tree = weir_allocate(1, sizeof *tree);
    const bool is_value = read_value(&in, tree, 0);
    skip_space(&in);
    weir_buffer_free(&in.scratch);
    if (is_value && in.at == in.end) return tree;
    weir_json_free(tree);
    return NULL;
}

void weir_json_free(weir_json *tree) {
    while (tree) {
        weir_json *next = tree->next;
        weir_json_free(tree->first);
        free((void *)tree->key.data);
        free((void *)tree->text.data);
        free(tree);
        tree = next;
    }
}
