// Sends a line about each record over TCP, TLS or HTTP, for the host's system tests.
#include <inttypes.h>
#include <weir.h>

struct weir_sink {
    const char *via, *address;
    weir_buffer lines;
};

static int open_sink(weir_sink *sink, const weir_setup *setup, weir_profile *profile) {
    (void)sink, (void)setup;
    profile->keys = profile->timestamps = profile->headers = true;
    weir_warn("opened");
    if (weir_schema_ask(false)) weir_schema_plan("planned");
    return 0;
}

static void append_cell(weir_buffer *lines, const char *before, weir_bytes cell) {
    if (!cell.data) cell = weir_text("-");
    weir_append(lines, before, strlen(before));
    weir_append(lines, cell.data, cell.size);
}

static void append_line(weir_buffer *lines, const weir_batch *batch, uint32_t index) {
    weir_append_id(lines, batch, index);
    append_cell(lines, "\t", weir_key(batch, index));
    const int64_t timestamp = weir_timestamp_ms(batch, index);
    weir_printf(lines, timestamp == WEIR_NO_TIMESTAMP ? "\t-\t" : "\t%" PRId64 "\t", timestamp);
    for (uint32_t i = 0; i < weir_header_count(batch, index); i++) {
        const weir_header header = weir_header_at(batch, index, i);
        append_cell(lines, i > 0 ? "," : "", header.name);
        append_cell(lines, "=", header.value);
    }
    append_cell(lines, "\t", weir_value(batch, index));
    weir_append(lines, "\n", 1);
}

static int send_lines(weir_sink *sink, weir_tcp *tcp) {
    const char *answer;
    weir_append(&sink->lines, "\n", 1);
    WEIR_TRY(weir_tcp_connect(tcp, sink->address));
    if (strcmp(sink->via, "tls") == 0) WEIR_TRY(weir_tcp_start_tls(tcp));
    WEIR_TRY(weir_tcp_send(tcp, sink->lines.data, sink->lines.size));
    WEIR_TRY(weir_tcp_read_line(tcp, &answer));
    return strcmp(answer, "ok") == 0 ? 0 : weir_fail(WEIR_UNAVAILABLE, "the server answered `%s`", answer);
}

static int post_lines(const weir_sink *sink, weir_response *response) {
    WEIR_TRY(weir_http(&(weir_request){.url = sink->address, .body = weir_contents(&sink->lines)}, response));
    WEIR_TRY(weir_response_check(response));
    if (response->status == 200 && weir_equals(weir_contents(&response->body), "ok")) return 0;
    return weir_fail(WEIR_UNAVAILABLE, "the server answered %d `%s`", response->status, response->body.data);
}

static int write_batch(weir_sink *sink, const weir_batch *batch) {
    const weir_record_schema schema = weir_schema_of(0);
    for (size_t i = 0; i < schema.count; i++) {
        const weir_schema_column one = schema.columns[i];
        weir_warn("column %.*s: %.*s %d%d%d%d", (int)one.name.size, one.name.data, (int)one.type.size, one.type.data,
                  one.required, one.key, one.has_default, one.metadata);
    }
    weir_clear(&sink->lines);
    for (uint32_t i = 0; i < batch->count; i++) {
        const weir_bytes value = weir_value(batch, i);
        assert(!weir_equals(value, "crash"));
        if (weir_equals(value, "reject")) {
            weir_reject(batch, i, "asked to");
        } else {
            append_line(&sink->lines, batch, i);
        }
    }
    weir_tcp tcp = {0};
    weir_response response = {0};
    const int result = strcmp(sink->via, "http") == 0 ? post_lines(sink, &response) : send_lines(sink, &tcp);
    weir_tcp_close(&tcp);
    weir_response_free(&response);
    return result;
}

static const weir_field config[] = {
    WEIR_FIELD(via, "How to send.", .required = true, .choices = WEIR_LIST("tcp", "tls", "http")),
    WEIR_FIELD(address, "The server as host:port, or the URL for http.", .required = true),
    {0},
};

const weir_plugin weir_export = {
    .name = "network-c",
    .summary = "Sends a line about each record.",
    .size = sizeof(weir_sink),
    .config = config,
    .open = open_sink,
    .simple.write = write_batch,
};
