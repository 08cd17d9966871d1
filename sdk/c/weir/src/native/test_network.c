// Stand-ins for a sink's target in native tests.
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "../platform.h"
#include "weir/test.h"

int (*weir_test_http)(const weir_request *request, weir_response *response);

int weir_http_exchange(const weir_exchange *exchange, weir_response *response) {
    if (!weir_test_http) return FAIL(WEIR_REFUSED, "only the host sends HTTP; set weir_test_http to answer in a test");
    weir_buffer url = {0};
    weir_printf(&url, "%s://%s%s", exchange->https ? "https" : "http", exchange->authority, exchange->path);
    weir_request request = exchange->request;
    request.url = url.data;
    const int result = weir_test_http(&request, response);
    weir_buffer_free(&url);
    return result;
}

typedef struct {
    int listener;
    void (*serve)(int connection);
    char address[64];
} test_server;

static void *accept_all(void *argument) {
    const test_server *server = argument;
    for (int connection; (connection = accept(server->listener, NULL, NULL)) >= 0; close(connection)) {
        server->serve(connection);
    }
    return NULL;
}

const char *weir_test_server(const char *ip, void (*serve)(int connection)) {
    WEIR_CHECK(strcmp(ip, "127.0.0.1") == 0 || strcmp(ip, "::1") == 0);
    struct addrinfo *local;
    WEIR_CHECK(
        getaddrinfo(ip, "0", &(struct addrinfo){.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM}, &local) == 0);
    test_server *server = weir_allocate(1, sizeof *server);
    *server = (test_server){.listener = socket(local->ai_family, SOCK_STREAM, 0), .serve = serve};
    WEIR_CHECK(server->listener >= 0);
    WEIR_CHECK(bind(server->listener, local->ai_addr, local->ai_addrlen) == 0 &&
               listen(server->listener, SOMAXCONN) == 0);
    char port[8];
    WEIR_CHECK(getsockname(server->listener, local->ai_addr, &local->ai_addrlen) == 0);
    WEIR_CHECK(getnameinfo(local->ai_addr, local->ai_addrlen, NULL, 0, port, sizeof port, NI_NUMERICSERV) == 0);
    (void)snprintf(server->address, sizeof server->address, local->ai_family == AF_INET6 ? "[%s]:%s" : "%s:%s", ip,
                   port);
    freeaddrinfo(local);
    pthread_t thread;
    WEIR_CHECK(pthread_create(&thread, NULL, accept_all, server) == 0 && pthread_detach(thread) == 0);
    return server->address;
}

void weir_test_expect(int connection, const char *request, const char *answer) {
    weir_buffer received = {0};
    weir_clear(&received);
    for (char byte; received.size < strlen(request);) {
        const bool has_byte = recv(connection, &byte, 1, 0) == 1;
        if (has_byte) weir_append(&received, &byte, 1);
        if (!has_byte || byte != request[received.size - 1]) {
            weir_panic("the test server expected \"%s\", but got \"%s\"", request, received.data);
        }
    }
    weir_buffer_free(&received);
    WEIR_CHECK(send(connection, answer, strlen(answer), MSG_NOSIGNAL) == (ssize_t)strlen(answer));
}
