#include <weir/test.h>

struct weir_sink {
    const char *server, *mode, *password;
    bool tls;
    int64_t port, big;
    double share;
    weir_strings tags;
    const weir_json *extra;
};

static const weir_field config[] = {
    WEIR_FIELD(server, "The \"server\".", .required = true),
    WEIR_FIELD(mode, "How.", .default_value = "a", .choices = WEIR_LIST("a", "b")),
    WEIR_FIELD(password, "Secret.", .secret = true),
    WEIR_FIELD(tls, "TLS.", .default_value = "true"),
    WEIR_FIELD(port, "Port.", .default_value = "80", .range = {1, 65535}),
    WEIR_FIELD(big, "Big.", .advice = "write digits"),
    WEIR_FIELD(share, "Share.", .range = {0, 1}),
    WEIR_FIELD(tags, "Tags.", .default_value = "[\"x\"]"),
    WEIR_FIELD(extra, "Extra."),
    {0},
};

static int put(weir_sink *sink, const weir_batch *batch) {
    (void)sink, (void)batch;
    return weir_fail(WEIR_BROKEN, "this test writes nothing");
}

const weir_plugin weir_export = {
    .name = "config", .summary = "Has keys.", .size = sizeof(weir_sink), .config = config, .keyed = {put}};

// clang-format off
// These macros let JSON stand without escapes.
#define JSON(...) #__VA_ARGS__
#define OPEN(instance, ...) weir_open(instance, &weir_export, weir_test_setup("%s", #__VA_ARGS__))

static void the_schema_has_each_key_in_order(void) {
    weir_buffer schema = {0};
    weir_append_schema(&schema, &weir_export);
    WEIR_CHECK(weir_equals(weir_contents(&schema), "{"
        JSON("type":"object","additionalProperties":false,"properties":) "{"
        JSON("server":{"type":"string","description":"The \"server\"."},)
        JSON("mode":{"type":"string","description":"How.","enum":["a","b"],"default":"a"},)
        JSON("password":{"type":"string","description":"Secret.","writeOnly":true},)
        JSON("tls":{"type":"boolean","description":"TLS.","default":true},)
        JSON("port":{"type":"integer","description":"Port.","minimum":1,"maximum":65535,"default":80},)
        JSON("big":{"type":"integer","description":"Big.","x-weir-write":"write digits"},)
        JSON("share":{"type":"number","description":"Share.","minimum":0,"maximum":1},)
        JSON("tags":{"type":"array","items":{"type":"string"},"description":"Tags.","default":["x"]},)
        JSON("extra":{"type":"object","description":"Extra."}) "}," JSON("required":["server"]) "}"));
    weir_buffer_free(&schema);
}

static void missing_keys_get_their_default_or_zero(void) {
    weir_instance instance = {0};
    WEIR_CHECK(OPEN(&instance, {"server": "s"}) == 0);
    const weir_sink *sink = instance.sink;
    WEIR_CHECK(strcmp(sink->mode, "a") == 0 && sink->tls && sink->port == 80 && sink->tags.count == 1);
    WEIR_CHECK(!sink->password && sink->big == 0 && !sink->extra);
    weir_close(&instance);
}

static void given_keys_fill_the_struct(void) {
    weir_instance instance = {0};
    WEIR_CHECK(OPEN(&instance, {"extra": {"server": "inner"}, "server": "a\"%s", "mode": "b", "tls": false,
                                "port": 1e3, "big": 9007199254740993, "share": 0.5, "tags": []}) == 0);
    const weir_sink *sink = instance.sink;
    WEIR_CHECK(strcmp(sink->server, "a\"%s") == 0 && strcmp(sink->mode, "b") == 0 && !sink->tls);
    WEIR_CHECK(sink->port == 1000 && sink->big == 9007199254740993 && sink->share == 0.5 && sink->tags.count == 0);
    WEIR_CHECK(weir_equals(weir_json_get(sink->extra, "server")->text, "inner"));
    weir_close(&instance);
}

static void a_wrong_config_names_the_key_and_not_the_value(void) {
    const char *const cases[][2] = {
        {JSON(["hush"]), "JSON object"},
        {JSON({}), "lacks the key `server`"},
        {JSON({"server": "s", "sever": "hush"}), "`sever` is unknown"},
        {JSON({"server": null}), "`server` takes text"},
        {"{\"server\": \"hush\\u0000\"}", "`server` takes text without zero bytes"},
        {JSON({"server": "s", "mode": "hush"}), "`mode` takes one of: `a` `b`"},
        {JSON({"server": "s", "tls": "hush"}), "`tls` takes true or false"},
        {JSON({"server": "s", "port": 0}), "from 1 to 65535"},
        {JSON({"server": "s", "port": 1.5}), "`port` takes a whole number"},
        {JSON({"server": "s", "big": 9223372036854775808}), "`big` takes a whole number"},
        {JSON({"server": "s", "share": 1.01}), "`share` takes a number, from 0 to 1"},
        {JSON({"server": "s", "tags": ["hush", 1]}), "`tags` takes a list"},
        {JSON({"server": "s", "extra": []}), "`extra` takes a mapping"},
    };
    // clang-format on
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const int result = weir_open(&(weir_instance){0}, &weir_export, weir_test_setup("%s", cases[i][0]));
        WEIR_CHECK(weir_test_failed(result, WEIR_REFUSED, cases[i][1]) && !strstr(weir_last_error.message, "hush"));
    }
}

int main(void) {
    the_schema_has_each_key_in_order();
    missing_keys_get_their_default_or_zero();
    given_keys_fill_the_struct();
    a_wrong_config_names_the_key_and_not_the_value();
}
