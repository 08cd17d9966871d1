// Addresses, buffering and time-outs of TCP connections.
#include <stdio.h>
#include <stdlib.h>

#include "platform.h"

#define CONNECT_MS 10000

// A server that never ends its line must not fill the memory.
#define MAX_UNREAD_BYTES ((size_t)16 << 20)

typedef struct {
    char host[256];
    uint16_t port;
} endpoint;

static bool parse_address(const char *address, endpoint *server) {
    const bool is_ipv6 = address[0] == '[';
    const char *host = address + is_ipv6;
    const size_t size = strspn(host, is_ipv6 ? WEIR_IPV6_BYTES : WEIR_HOST_BYTES);
    if (size == 0 || size >= sizeof server->host || (is_ipv6 && host[size] != ']')) return false;
    const char *colon = host + size + is_ipv6;
    if (*colon != ':') return false;
    const size_t digits = strspn(colon + 1, "0123456789");
    const unsigned long port = strtoul(colon + 1, NULL, 10);
    if (digits > 5 || colon[1 + digits] || port < 1 || port > UINT16_MAX) return false;
    *server = (endpoint){.port = (uint16_t)port};
    memcpy(server->host, host, size);
    return true;
}

// Closes the connection, and says what was tried in front of the cause.
static int give_up(weir_tcp *tcp, const char *action, int result) {
    weir_tcp_close(tcp);
    if (result == WEIR_CLOSED)
        return FAIL(WEIR_UNAVAILABLE, "cannot %s %s: the server has closed the connection", action, tcp->address);
    return FAIL(weir_last_error.kind, "cannot %s %s: %s", action, tcp->address, weir_last_error.message);
}

static int check_connected(const weir_tcp *tcp) {
    return tcp->socket ? 0
                       : FAIL(WEIR_UNAVAILABLE, "there is no connection; call weir_tcp_connect before each request");
}

static size_t unread(const weir_tcp *tcp) { return tcp->input.size - tcp->consumed; }

// Buffers the bytes that have arrived, and returns their number.
static int pull(weir_tcp *tcp) {
    if (unread(tcp) > MAX_UNREAD_BYTES) return FAIL(WEIR_UNAVAILABLE, "more than 16 MiB of its answer are unread");
    if (tcp->consumed > 0) {
        memmove(tcp->input.data, tcp->input.data + tcp->consumed, unread(tcp));
        tcp->input.size = unread(tcp);
        tcp->consumed = 0;
    }
    return weir_socket_read(tcp->socket, &tcp->input);
}

static int wait_for(weir_tcp *tcp, bool room, uint64_t deadline) {
    const bool is_ready = weir_ms_until(deadline) > 0 && weir_socket_wait(tcp->socket, room, deadline);
    return is_ready ? 0 : FAIL(WEIR_UNAVAILABLE, "timed out");
}

// Buffers at least one more byte.
static int fill(weir_tcp *tcp, uint64_t deadline) {
    int result = 0;
    while (result == 0) {
        TRY(wait_for(tcp, false, deadline));
        result = pull(tcp);
    }
    return result;
}

static size_t consume(weir_tcp *tcp, void *into, size_t most) {
    const size_t size = weir_min(most, unread(tcp));
    if (size > 0) memcpy(into, tcp->input.data + tcp->consumed, size);
    tcp->consumed += size;
    return size;
}

int weir_tcp_connect(weir_tcp *tcp, const char *address) {
    // The read finds out whether the server has closed the idle connection.
    if (tcp->socket && address && strcmp(tcp->address, address) == 0 && pull(tcp) >= 0) return 0;
    weir_tcp_close(tcp);
    endpoint server;
    if (!address || !parse_address(address, &server)) {
        // The text is not shown, because it may be a URL with a password.
        return FAIL(WEIR_REFUSED, "a server's address must be `host:port`, such as `localhost:6379` or `[::1]:6379`");
    }
    (void)snprintf(tcp->address, sizeof tcp->address, "%s", address);
    const uint64_t deadline = weir_deadline(tcp->timeout_ms > 0 ? tcp->timeout_ms : CONNECT_MS);
    const int result = weir_socket_connect(&tcp->socket, server.host, server.port, deadline);
    return result < 0 ? give_up(tcp, "connect to", result) : 1;
}

int weir_tcp_start_tls(weir_tcp *tcp) {
    TRY(check_connected(tcp));
    // Plain bytes that stayed in the buffer would pass for encrypted ones.
    const int result = unread(tcp) > 0 ? FAIL(WEIR_UNAVAILABLE, "plain bytes from it are still unread")
                                       : weir_socket_start_tls(tcp->socket, weir_deadline(tcp->timeout_ms));
    return result < 0 ? give_up(tcp, "start TLS with", result) : 0;
}

// It reads while it waits for room: a server may stop reading until its answers are read.
static int send_all(weir_tcp *tcp, const char *data, size_t size, uint64_t deadline) {
    while (size > 0 || !weir_socket_is_drained(tcp->socket)) {
        const int taken = size > 0 ? weir_socket_write(tcp->socket, data, size) : 0;
        if (taken < 0) return taken;
        data += taken;
        size -= (size_t)taken;
        if (taken > 0) continue;
        TRY(wait_for(tcp, true, deadline));
        const int arrived = pull(tcp);
        // A server may answer and hang up as soon as it has the last byte. If it has not answered,
        // the next read fails.
        if (arrived < 0) return size > 0 ? arrived : 0;
    }
    return 0;
}

int weir_tcp_send(weir_tcp *tcp, const void *data, size_t size) {
    TRY(check_connected(tcp));
    const int result = size > 0 ? send_all(tcp, data, size, weir_deadline(tcp->timeout_ms)) : 0;
    return result < 0 ? give_up(tcp, "send to", result) : 0;
}

int weir_tcp_read_line(weir_tcp *tcp, const char **line) {
    *line = "";
    TRY(check_connected(tcp));
    const uint64_t deadline = weir_deadline(tcp->timeout_ms);
    size_t length = 0;
    for (;; length++) {
        const int result = length < unread(tcp) ? 0 : fill(tcp, deadline);
        if (result < 0) return give_up(tcp, "read from", result);
        if (tcp->input.data[tcp->consumed + length] == '\n') break;
    }
    char *start = tcp->input.data + tcp->consumed;
    tcp->consumed += length + 1;
    if (length > 0 && start[length - 1] == '\r') length--;
    start[length] = '\0';
    *line = start;
    return (int)length;
}

int weir_tcp_read(weir_tcp *tcp, void *into, size_t size) {
    TRY(check_connected(tcp));
    const uint64_t deadline = weir_deadline(tcp->timeout_ms);
    for (size_t done = consume(tcp, into, size); done < size; done += consume(tcp, (char *)into + done, size - done)) {
        const int result = fill(tcp, deadline);
        if (result < 0) return give_up(tcp, "read from", result);
    }
    return 0;
}

int weir_tcp_read_some(weir_tcp *tcp, void *into, size_t size) {
    assert(size > 0);
    TRY(check_connected(tcp));
    const int result = unread(tcp) > 0 ? 0 : fill(tcp, weir_deadline(tcp->timeout_ms));
    if (result < 0 && result != WEIR_CLOSED) return give_up(tcp, "read from", result);
    return (int)consume(tcp, into, size);
}

void weir_tcp_close(weir_tcp *tcp) {
    if (tcp->socket) weir_socket_close(tcp->socket);
    tcp->socket = NULL;
    tcp->consumed = 0;
    weir_buffer_free(&tcp->input);
}
