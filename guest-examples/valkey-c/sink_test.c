// Checks the bytes on the wire. The system tests run the sink against a real server.
#include <weir/test.h>

#define PING "*1\r\n$4\r\nPING\r\n"
#define HGET "*3\r\n$4\r\nHGET\r\n$11\r\nweir:labels\r\n$2\r\nt1\r\n"
#define LLEN "*2\r\n$4\r\nLLEN\r\n$2\r\nt1\r\n"

static int open_against(weir_instance *sink, void (*serve)(int connection)) {
    const char *server = weir_test_server("127.0.0.1", serve);
    return weir_open(sink, &weir_export, weir_test_setup("{\"server\":\"%s\",\"list\":\"orders\"}", server));
}

static void take_one_batch(int connection) {
    weir_test_expect(connection, PING, "+PONG\r\n");
    weir_test_expect(connection, HGET, "$-1\r\n");
    weir_test_expect(connection, LLEN, ":0\r\n");
    weir_test_expect(connection, "*4\r\n$5\r\nRPUSH\r\n$2\r\nt1\r\n$10\r\ntwo\r\nlines\r\n$0\r\n\r\n", ":2\r\n");
    weir_test_expect(connection, LLEN, ":2\r\n");
    weir_test_expect(connection, HGET, "$5\r\nabort\r\n");
}

static void a_batch_is_one_command_and_a_label_with_a_note_is_taken(void) {
    weir_instance sink = {0};
    const weir_transaction transaction = {.label = "t1"};
    WEIR_CHECK(open_against(&sink, take_one_batch) == 0);
    WEIR_CHECK(weir_begin(&sink, transaction) == 0);
    WEIR_CHECK(weir_invoke(&sink, "t1", WEIR_BATCH("two\r\nlines", NULL)) == 0);
    WEIR_CHECK(weir_precommit(&sink, "t1") == 0 && sink.prepared.records == 2);
    WEIR_CHECK(weir_test_failed(weir_begin(&sink, transaction), WEIR_CONFLICT, "t1"));
    weir_close(&sink);
}

static void still_load(int connection) { weir_test_expect(connection, PING, "-LOADING the data set\r\n"); }
static void want_login(int connection) { weir_test_expect(connection, PING, "-NOAUTH log in\r\n"); }
static void speak_http(int connection) { weir_test_expect(connection, PING, "HTTP/1.1 400 Bad Request\r\n"); }

static void errors_say_who_must_act(void) {
    weir_instance sink = {0};
    WEIR_CHECK(weir_test_failed(open_against(&sink, still_load), WEIR_UNAVAILABLE, "the data set"));
    WEIR_CHECK(strcmp(weir_last_error.code, "LOADING") == 0);
    WEIR_CHECK(weir_test_failed(open_against(&sink, want_login), WEIR_REFUSED, "log in"));
    WEIR_CHECK(weir_test_failed(open_against(&sink, speak_http), WEIR_REFUSED, "check `server`"));
}

int main(void) {
    a_batch_is_one_command_and_a_label_with_a_note_is_taken();
    errors_say_who_must_act();
}
