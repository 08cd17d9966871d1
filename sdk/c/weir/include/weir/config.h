// Declares the config. One declaration gives the JSON Schema, and fills the sink's struct.
#pragma once

#include "bytes.h"
#include "json.h"

#ifdef __cplusplus
extern "C" {
#endif

/// The config and state of one instance. The sink's author defines this struct.
typedef struct weir_sink weir_sink;

typedef enum {
    WEIR_FIELD_STRING,  ///< `const char *`
    WEIR_FIELD_BOOLEAN, ///< `bool`
    WEIR_FIELD_INTEGER, ///< `int64_t`
    WEIR_FIELD_NUMBER,  ///< `double`
    WEIR_FIELD_STRINGS, ///< `weir_strings`: a list of strings
    WEIR_FIELD_OBJECT,  ///< `const weir_json *`: a mapping, which the sink checks itself
} weir_field_type;

/// A key of the config. If the key is left out and has no default, its member is zero or NULL.
/// The SDK owns what the members point to.
typedef struct {
    const char *key;
    size_t offset;
    const char *description;
    weir_field_type type;
    bool required;
    bool secret;                ///< The host hides the value in all of its output.
    const char *default_value;  ///< The text itself for a string, else JSON, such as "10" or "true".
    const char *const *choices; ///< The allowed values of a string: `WEIR_LIST("a", "b")`.
    struct {
        int64_t min, max;
    } range; ///< The bounds of an integer or a number, such as `{1, 65535}`.

    /// What to write in place of a wrong value.
    const char *advice;
} weir_field;

#ifndef __cplusplus
// clang-format off
#define WEIR_FIELD_TYPE(value) _Generic((value), \
    const char *: WEIR_FIELD_STRING,             \
    bool: WEIR_FIELD_BOOLEAN,                    \
    int64_t: WEIR_FIELD_INTEGER,                 \
    double: WEIR_FIELD_NUMBER,                   \
    weir_strings: WEIR_FIELD_STRINGS,            \
    const weir_json *: WEIR_FIELD_OBJECT)
// clang-format on

/// Makes a member of `struct weir_sink` a key of the same name and type. The description comes
/// first, and any options follow: `WEIR_FIELD(port, "The server's port.", .default_value = "80")`.
#define WEIR_FIELD(member, ...)                         \
    {.key = #member,                                    \
     .offset = offsetof(weir_sink, member),             \
     .type = WEIR_FIELD_TYPE(((weir_sink *)0)->member), \
     .description = __VA_ARGS__}
#else
}

constexpr weir_field_type weir_type_of(const char **) { return WEIR_FIELD_STRING; }
constexpr weir_field_type weir_type_of(bool *) { return WEIR_FIELD_BOOLEAN; }
constexpr weir_field_type weir_type_of(int64_t *) { return WEIR_FIELD_INTEGER; }
constexpr weir_field_type weir_type_of(double *) { return WEIR_FIELD_NUMBER; }
constexpr weir_field_type weir_type_of(weir_strings *) { return WEIR_FIELD_STRINGS; }
constexpr weir_field_type weir_type_of(const weir_json **) { return WEIR_FIELD_OBJECT; }

template <typename Member> constexpr weir_field weir_typed(weir_field field) {
    field.type = weir_type_of(static_cast<Member *>(nullptr));
    return field;
}

/// In C++, the options must keep the order of weir_field.
#define WEIR_FIELD(member, ...)              \
    weir_typed<decltype(weir_sink::member)>( \
        {.key = #member, .offset = offsetof(weir_sink, member), .description = __VA_ARGS__})
#endif
