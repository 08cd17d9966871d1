// The part of the client above wasi:http. The host's system tests cover the rest.
#include <weir/test.h>

static weir_response response;

static int mirror(const weir_request *request, weir_response *answer) {
    answer->status = 200;
    weir_printf(&answer->body, "%s %s", request->method, request->url);
    for (const char *const *header = request->headers; header && *header; header++)
        weir_printf(&answer->body, "|%s", *header);
    return 0;
}

static int break_off(const weir_request *request, weir_response *answer) {
    (void)request;
    answer->status = 200;
    return weir_fail(WEIR_UNAVAILABLE, "the connection ended");
}

static bool sends(weir_request request, const char *expected) {
    return weir_http(&request, &response) == 0 && strcmp(response.body.data, expected) == 0;
}

static bool fails(weir_request request, weir_error_kind kind, const char *words) {
    return weir_test_failed(weir_http(&request, &response), kind, words) && !strstr(weir_last_error.message, "hush");
}

static void requests_are_completed(void) {
    weir_test_http = mirror;
    WEIR_CHECK(sends((weir_request){.url = "HTTP://localhost"}, "GET http://localhost/"));
    WEIR_CHECK(sends((weir_request){.url = "https://[::1]:8?a=b c%20\xff#d"}, "GET https://[::1]:8/?a=b%20c%20%FF"));
    weir_request post = {.url = "http://localhost/a", .headers = WEIR_LIST("A: b:c"), .body = weir_text("")};
    WEIR_CHECK(sends(post, "POST http://localhost/a|A: b:c|Content-Length: 0"));
    WEIR_CHECK(sends((weir_request){.method = "POST", .url = "http://a"}, "POST http://a/|Content-Length: 0"));
    WEIR_CHECK(sends((weir_request){.method = "DELETE", .url = "http://a"}, "DELETE http://a/"));
    post.method = "PUT";
    post.headers = WEIR_LIST("content-length: 0");
    WEIR_CHECK(sends(post, "PUT http://localhost/a|content-length: 0"));
}

static void errors_show_no_secrets(void) {
    weir_test_http = break_off;
    const char *const *urls = WEIR_LIST("localhost/hush", "ftp://hush", "http://", "http://me:hush@localhost",
                                        "http://me:hush/x@localhost", "http://[::1");
    for (; *urls; urls++) WEIR_CHECK(fails((weir_request){.url = *urls}, WEIR_REFUSED, "URL"));
    for (const char *const *header = WEIR_LIST("hush", ": hush", "A: hush\r\nB: c", "\xff: hush"); *header; header++) {
        WEIR_CHECK(fails((weir_request){.url = "http://localhost", .headers = WEIR_LIST("A: b", *header)}, WEIR_REFUSED,
                         "header 2"));
    }
    WEIR_CHECK(fails((weir_request){.url = "http://localhost:8/hush"}, WEIR_UNAVAILABLE,
                     "localhost:8 failed: the connection"));
    WEIR_CHECK(response.status == 0);
}

static void a_status_becomes_an_error_with_code_and_delay(void) {
    weir_response_free(&response);
    weir_strings_add(&response.headers, "Retry-After:  7");
    weir_printf(&response.body, "slow down");
    response.status = 204;
    WEIR_CHECK(weir_response_check(&response) == 0);
    response.status = 429;
    WEIR_CHECK(weir_test_failed(weir_response_check(&response), WEIR_UNAVAILABLE, "429: slow down"));
    WEIR_CHECK(strcmp(weir_last_error.code, "429") == 0 && weir_last_error.retry_after_ms == 7000);
    response.status = 302;
    WEIR_CHECK(weir_test_failed(weir_response_check(&response), WEIR_REFUSED, "302"));
    WEIR_CHECK(!weir_response_header(&response, "retry"));
}

int main(void) {
    requests_are_completed();
    errors_show_no_secrets();
    a_status_becomes_an_error_with_code_and_delay();
    weir_response_free(&response);
}
