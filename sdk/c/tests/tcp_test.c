#include <sys/socket.h>
#include <weir/test.h>

static void answer_and_close(int connection) { weir_test_expect(connection, "hello", "one\r\n\nabcdef"); }

static void echo(int connection) {
    char block[4096];
    for (ssize_t size; (size = recv(connection, block, sizeof block, 0)) > 0;) {
        if (send(connection, block, (size_t)size, MSG_NOSIGNAL) != size) return;
    }
}

// Returns when the client closes.
static void stay_silent(int connection) {
    for (char byte; recv(connection, &byte, 1, 0) > 0;) continue;
}

static void lines_and_bytes_come_from_one_buffer(void) {
    weir_tcp tcp = {0};
    const char *line, *server = weir_test_server("127.0.0.1", answer_and_close);
    char bytes[8];
    WEIR_CHECK(weir_tcp_connect(&tcp, server) == 1 && weir_tcp_send(&tcp, "hello", 5) == 0);
    WEIR_CHECK(weir_tcp_read_line(&tcp, &line) == 3 && strcmp(line, "one") == 0);
    WEIR_CHECK(weir_tcp_read_line(&tcp, &line) == 0);
    WEIR_CHECK(weir_tcp_read(&tcp, bytes, 4) == 0 && memcmp(bytes, "abcd", 4) == 0);
    WEIR_CHECK(weir_tcp_read_some(&tcp, bytes, sizeof bytes) == 2 && memcmp(bytes, "ef", 2) == 0);
    WEIR_CHECK(weir_tcp_read_some(&tcp, bytes, sizeof bytes) == 0);

    // The server has closed, so this makes a new connection.
    WEIR_CHECK(weir_tcp_connect(&tcp, server) == 1 && weir_tcp_send(&tcp, "hello", 5) == 0);
    WEIR_CHECK(weir_tcp_read(&tcp, bytes, 6) == 0);
    WEIR_CHECK(weir_test_failed(weir_tcp_read_line(&tcp, &line), WEIR_UNAVAILABLE, "has closed"));
}

static void a_name_works_and_its_connection_is_kept(void) {
    weir_tcp tcp = {0};
    weir_buffer address = {0};
    weir_printf(&address, "localhost%s", strchr(weir_test_server("127.0.0.1", echo), ':'));
    WEIR_CHECK(weir_tcp_connect(&tcp, address.data) == 1);
    WEIR_CHECK(weir_tcp_connect(&tcp, address.data) == 0);
    weir_tcp_close(&tcp);
    weir_buffer_free(&address);
}

static void a_server_may_answer_during_a_long_request(void) {
    static uint32_t sent[3 << 20], received[3 << 20];
    for (uint32_t i = 0; i < sizeof sent / sizeof sent[0]; i++) sent[i] = i;
    weir_tcp tcp = {0};
    WEIR_CHECK(weir_tcp_connect(&tcp, weir_test_server("127.0.0.1", echo)) == 1);
    WEIR_CHECK(weir_tcp_send(&tcp, sent, sizeof sent) == 0 && weir_tcp_read(&tcp, received, sizeof received) == 0);
    WEIR_CHECK(memcmp(sent, received, sizeof sent) == 0);
    weir_tcp_close(&tcp);
}

static void a_time_out_closes_the_connection(void) {
    weir_tcp tcp = {0};
    const char *line;
    WEIR_CHECK(weir_tcp_connect(&tcp, weir_test_server("127.0.0.1", stay_silent)) == 1);
    tcp.timeout_ms = 1;
    WEIR_CHECK(weir_test_failed(weir_tcp_read_line(&tcp, &line), WEIR_UNAVAILABLE, "timed out"));
    WEIR_CHECK(weir_test_failed(weir_tcp_send(&tcp, "a", 1), WEIR_UNAVAILABLE, "no connection"));
}

struct weir_sink {
    weir_tcp tcp;
};

static int wait_for_a_line(weir_sink *sink, const weir_batch *batch) {
    (void)batch;
    const char *line;
    return weir_tcp_read_line(&sink->tcp, &line);
}

static void a_wait_ends_within_the_limit_of_the_call(void) {
    const weir_plugin plugin = {
        .name = "wait", .summary = "Waits.", .size = sizeof(weir_sink), .keyed = {wait_for_a_line}};
    weir_setup *setup = weir_test_setup("{}");
    setup->call_limit_ms = 5;
    weir_instance instance = {0};
    WEIR_CHECK(weir_open(&instance, &plugin, setup) == 0);
    WEIR_CHECK(weir_tcp_connect(&instance.sink->tcp, weir_test_server("127.0.0.1", stay_silent)) == 1);
    WEIR_CHECK(weir_test_failed(weir_test_deliver(&instance, "t1", WEIR_BATCH("a")), WEIR_UNAVAILABLE, "timed out"));
    weir_close(&instance);
}

static void unread_plain_bytes_forbid_tls(void) {
    weir_tcp tcp = {0};
    const char *line;
    WEIR_CHECK(weir_tcp_connect(&tcp, weir_test_server("127.0.0.1", answer_and_close)) == 1);
    WEIR_CHECK(weir_tcp_send(&tcp, "hello", 5) == 0 && weir_tcp_read_line(&tcp, &line) == 3);
    WEIR_CHECK(weir_test_failed(weir_tcp_start_tls(&tcp), WEIR_UNAVAILABLE, "plain bytes"));
}

static void a_wrong_address_is_refused_and_not_shown(void) {
    const char *const *addresses =
        WEIR_LIST("", "localhost", "localhost:", ":1", "localhost:0", "localhost:65536", "localhost:+1", "localhost:1x",
                  "::1:1", "[::1]", "[::1:1", "redis://me:hush@localhost:1");
    for (; *addresses; addresses++) {
        WEIR_CHECK(weir_test_failed(weir_tcp_connect(&(weir_tcp){0}, *addresses), WEIR_REFUSED, "`host:port`"));
        WEIR_CHECK(!strstr(weir_last_error.message, "hush"));
    }
}

int main(void) {
    lines_and_bytes_come_from_one_buffer();
    a_name_works_and_its_connection_is_kept();
    a_server_may_answer_during_a_long_request();
    a_time_out_closes_the_connection();
    a_wait_ends_within_the_limit_of_the_call();
    unread_plain_bytes_forbid_tls();
    a_wrong_address_is_refused_and_not_shown();
}
