// One HTTP request and its response, over wasi:http. A child resource must be dropped before its
// parent, or the host traps.
#include <stdalign.h>

#include "abi.h"

#define TYPES(name) WASI("http/types", name)

// The case `other` of `method`, which takes any name.
#define METHOD_BY_NAME 9

// Cases of `error-code`.
enum { IP_PROHIBITED = 4, BAD_CERTIFICATE = 13, DENIED = 15, URI_INVALID = 19, INTERNAL_ERROR = 38 };

// Only the payload of `internal-error` is read.
typedef struct {
    uint8_t code;
    alignas(8) bool has_words;
    weir_bytes words;
    uint32_t rest[3];
} http_error;

typedef struct {
    bool failed;
    union {
        handle value;
        http_error error;
    };
} http_result;

typedef struct {
    bool is_ready;
    alignas(8) bool was_taken;
    http_result result;
} future_result;

_Static_assert(sizeof(future_result) == 56, "the layout is that of wasi:http");

typedef struct {
    const weir_header *items;
    size_t count;
} header_list;

TYPES("[constructor]fields") handle wasi_fields_new(void);
TYPES("[method]fields.append")
void wasi_fields_append(handle fields, const char *name, size_t name_size, const char *value, size_t value_size,
                        empty_result *result);
TYPES("[method]fields.entries") void wasi_fields_entries(handle fields, header_list *entries);
TYPES("[resource-drop]fields") void wasi_fields_drop(handle fields);
TYPES("[constructor]outgoing-request") handle wasi_request_new(handle fields);
TYPES("[method]outgoing-request.set-method")
int wasi_request_set_method(handle request, int method, const char *name, size_t size);
TYPES("[method]outgoing-request.set-scheme")
int wasi_request_set_scheme(handle request, int is_some, int is_https, const char *other, size_t size);
TYPES("[method]outgoing-request.set-authority")
int wasi_request_set_authority(handle request, int is_some, const char *text, size_t size);
TYPES("[method]outgoing-request.set-path-with-query")
int wasi_request_set_path(handle request, int is_some, const char *text, size_t size);
TYPES("[method]outgoing-request.body") void wasi_request_body(handle request, handle_result *result);
TYPES("[resource-drop]outgoing-request") void wasi_request_drop(handle request);
TYPES("[method]outgoing-body.write") void wasi_upload_stream(handle upload, handle_result *result);
TYPES("[static]outgoing-body.finish")
void wasi_upload_finish(handle upload, int has_trailers, handle trailers, http_result *result);
TYPES("[resource-drop]outgoing-body") void wasi_upload_drop(handle upload);
TYPES("[method]future-incoming-response.subscribe") handle wasi_future_subscribe(handle future);
TYPES("[method]future-incoming-response.get") void wasi_future_get(handle future, future_result *result);
TYPES("[resource-drop]future-incoming-response") void wasi_future_drop(handle future);
TYPES("[method]incoming-response.status") int wasi_response_status(handle response);
TYPES("[method]incoming-response.headers") handle wasi_response_headers(handle response);
TYPES("[method]incoming-response.consume") void wasi_response_body(handle response, handle_result *result);
TYPES("[resource-drop]incoming-response") void wasi_response_drop(handle response);
TYPES("[method]incoming-body.stream") void wasi_download_stream(handle download, handle_result *result);
TYPES("[resource-drop]incoming-body") void wasi_download_drop(handle download);
WASI("http/outgoing-handler", "handle")
void wasi_send(handle request, int has_options, handle options, http_result *result);

// The resources of an exchange, each 0 while it is not held.
typedef struct {
    handle fields, request, upload, output, future, response, download, input;
} resources;

static void drop_all(const resources *held) {
    if (held->input) wasi_input_drop(held->input);
    if (held->download) wasi_download_drop(held->download);
    if (held->response) wasi_response_drop(held->response);
    if (held->output) wasi_output_drop(held->output);
    if (held->upload) wasi_upload_drop(held->upload);
    if (held->future) wasi_future_drop(held->future);
    if (held->request) wasi_request_drop(held->request);
    if (held->fields) wasi_fields_drop(held->fields);
}

// For a resource that passes to the host.
static handle take(handle *slot) {
    const handle resource = *slot;
    *slot = 0;
    return resource;
}

// Calls a function that can fail only when it is repeated.
static handle child_of(handle parent, void (*get)(handle, handle_result *)) {
    handle_result result;
    get(parent, &result);
    assert(!result.failed);
    return result.handles[0];
}

static int failure(const http_error *error) {
    static const char *const causes[INTERNAL_ERROR + 1] = {
        "the look-up of the name timed out",
        "the name has no address",
        "the server was not found",
        "the server is unavailable",
        "the address is not allowed",
        "unreachable",
        "connection refused",
        "the connection ended",
        "connecting timed out",
        "reading timed out",
        "writing timed out",
        "too many connections",
        "TLS failed",
        "the certificate was not accepted",
        "the server sent a TLS alert",
        "access denied",
        [17] = "the body does not match Content-Length",
        [URI_INVALID] = "the URL is invalid",
        [25] = "the response is incomplete",
        [33] = "the response timed out",
        [35] = "the answer is not valid HTTP",
    };
    const uint8_t code = error->code;
    if (code == INTERNAL_ERROR && error->has_words)
        return FAIL(WEIR_UNAVAILABLE, "%.*s", (int)error->words.size, error->words.data);
    if (code >= COUNT(causes) || !causes[code]) return FAIL(WEIR_UNAVAILABLE, "error %d of wasi:http", code);
    const bool is_lasting = code == IP_PROHIBITED || code == BAD_CERTIFICATE || code == DENIED || code == URI_INVALID;
    return FAIL(is_lasting ? WEIR_REFUSED : WEIR_UNAVAILABLE, "%s", causes[code]);
}

static int prepare(resources *held, const weir_exchange *exchange) {
    held->fields = wasi_fields_new();
    for (size_t i = 0; exchange->request.headers && exchange->request.headers[i]; i++) {
        const weir_header header = weir_split_header(exchange->request.headers[i]);
        empty_result added;
        wasi_fields_append(held->fields, header.name.data, header.name.size, header.value.data, header.value.size,
                           &added);
        if (added.failed)
            return FAIL(WEIR_REFUSED, "its header %zu is invalid, or one that only the host may set", i + 1);
    }
    held->request = wasi_request_new(take(&held->fields));
    const char *method = exchange->request.method;
    if (wasi_request_set_method(held->request, METHOD_BY_NAME, method, strlen(method))) {
        return FAIL(WEIR_REFUSED, "its method is invalid");
    }
    if (wasi_request_set_scheme(held->request, 1, exchange->https, NULL, 0) ||
        wasi_request_set_authority(held->request, 1, exchange->authority, strlen(exchange->authority)) ||
        wasi_request_set_path(held->request, 1, exchange->path, strlen(exchange->path))) {
        return FAIL(WEIR_REFUSED, "the URL is invalid");
    }
    return 0;
}

// A server may answer or close before it has the whole body. Then this stops, and the response
// says what happened.
static int upload(resources *held, weir_bytes body, uint64_t deadline) {
    held->output = child_of(held->upload, wasi_upload_stream);
    while (body.size > 0) {
        const int taken = weir_stream_write(held->output, body.data, body.size);
        if (taken < 0) return 0;
        body = (weir_bytes){body.data + taken, body.size - (size_t)taken};
        if (taken > 0) continue;
        const int ready =
            weir_await(wasi_future_subscribe(held->future), wasi_output_subscribe(held->output), deadline);
        if (ready <= 0) return ready;
    }
    wasi_output_drop(take(&held->output));
    http_result finished;
    wasi_upload_finish(take(&held->upload), 0, 0, &finished);
    return finished.failed ? failure(&finished.error) : 0;
}

static void read_head(handle incoming, weir_response *response) {
    response->status = wasi_response_status(incoming);
    const handle fields = wasi_response_headers(incoming);
    header_list entries;
    wasi_fields_entries(fields, &entries);
    for (size_t i = 0; i < entries.count; i++) {
        const weir_bytes name = entries.items[i].name, value = entries.items[i].value;
        weir_strings_add(&response->headers, "%.*s: %.*s", (int)name.size, name.data, (int)value.size, value.data);
    }
    wasi_fields_drop(fields);
}

static int download(resources *held, weir_buffer *body, uint64_t deadline) {
    held->download = child_of(held->response, wasi_response_body);
    held->input = child_of(held->download, wasi_download_stream);
    while (body->size <= WEIR_RESPONSE_BYTES) {
        const int arrived = weir_stream_read(held->input, body);
        if (arrived == WEIR_CLOSED) return 0;
        TRY(arrived);
        if (weir_ms_until(deadline) == 0) return FAIL(WEIR_UNAVAILABLE, "timed out");
        if (arrived == 0) TRY(weir_await(wasi_input_subscribe(held->input), 0, deadline));
    }
    return FAIL(WEIR_UNAVAILABLE, "the response is longer than 16 MiB");
}

static int run(resources *held, const weir_exchange *exchange, weir_response *response) {
    TRY(prepare(held, exchange));
    if (exchange->request.body.data) held->upload = child_of(held->request, wasi_request_body);
    http_result sent;
    wasi_send(take(&held->request), 0, 0, &sent);
    if (sent.failed) return failure(&sent.error);
    held->future = sent.value;
    if (held->upload) TRY(upload(held, exchange->request.body, exchange->deadline));

    TRY(weir_await(wasi_future_subscribe(held->future), 0, exchange->deadline));
    future_result answer;
    wasi_future_get(held->future, &answer);
    assert(answer.is_ready && !answer.was_taken);
    if (answer.result.failed) return failure(&answer.result.error);
    held->response = answer.result.value;
    read_head(held->response, response);
    return download(held, &response->body, exchange->deadline);
}

int weir_http_exchange(const weir_exchange *exchange, weir_response *response) {
    void *mark = weir_mark();
    resources held = {0};
    const int result = run(&held, exchange, response);
    drop_all(&held);
    weir_release(mark);
    return result;
}
