// TCP over wasi:sockets, and TLS over weir:net. The C library of WASI preview 1 cannot connect.
#include <stdlib.h>

#include "abi.h"

#define MAX_ADDRESSES 16

// Cases of `error-code`.
enum { ACCESS_DENIED = 1, TIMEOUT = 5, WOULD_BLOCK = 8, NAME_UNRESOLVABLE = 18 };

struct weir_socket {
    handle tcp, input, output;
    char *host;
};

typedef struct {
    bool is_v6;
    union {
        uint8_t v4[4];
        uint16_t v6[8];
    };
} ip_address;

typedef struct {
    bool failed;
    union {
        struct {
            bool is_some;
            ip_address ip;
        };
        uint8_t code;
    };
} address_result;

typedef struct {
    bool failed;
    union {
        handle streams[2];
        struct {
            bool is_unavailable;
            weir_bytes words;
        };
    };
} tls_result;

WASI("sockets/instance-network", "instance-network") handle wasi_network(void);
WASI("sockets/ip-name-lookup", "resolve-addresses")
void wasi_look_up(handle network, const char *name, size_t size, handle_result *result);
WASI("sockets/ip-name-lookup", "[method]resolve-address-stream.resolve-next-address")
void wasi_lookup_next(handle lookup, address_result *result);
WASI("sockets/ip-name-lookup", "[method]resolve-address-stream.subscribe") handle wasi_lookup_subscribe(handle lookup);
WASI("sockets/ip-name-lookup", "[resource-drop]resolve-address-stream") void wasi_lookup_drop(handle lookup);
WASI("sockets/tcp-create-socket", "create-tcp-socket") void wasi_tcp_create(int is_v6, handle_result *result);
// The ten numbers after the port are four bytes for IPv4, or flow, eight words and scope for IPv6.
WASI("sockets/tcp", "[method]tcp-socket.start-connect")
void wasi_tcp_start_connect(handle tcp, handle network, int is_v6, int port, int, int, int, int, int, int, int, int,
                            int, int, empty_result *result);
WASI("sockets/tcp", "[method]tcp-socket.finish-connect")
void wasi_tcp_finish_connect(handle tcp, handle_result *result);
WASI("sockets/tcp", "[method]tcp-socket.subscribe") handle wasi_tcp_subscribe(handle tcp);
WASI("sockets/tcp", "[resource-drop]tcp-socket") void wasi_tcp_drop(handle tcp);

__attribute__((import_module("weir:net/tls@0.1.0"), import_name("handshake"))) void
weir_tls_handshake(handle tcp, handle input, handle output, const char *name, size_t size, uint32_t timeout_ms,
                   tls_result *result);

static handle network(void) {
    static handle only;
    if (!only) only = wasi_network();
    return only;
}

static int failure(uint8_t code) {
    static const char *const causes[] = {
        "unknown error",
        "access denied",
        "not supported",
        "invalid address",
        "out of memory",
        "timed out",
        "another operation is under way",
        "no operation is under way",
        "it would block",
        "invalid state",
        "too many sockets",
        "no local address",
        "no free local port",
        "unreachable",
        "connection refused",
        "connection reset",
        "connection aborted",
        "datagram too large",
        "the name has no address",
        "the look-up of the name failed for now",
        "the look-up of the name failed",
    };
    // The host adds the grant to the message.
    return FAIL(code == ACCESS_DENIED ? WEIR_REFUSED : WEIR_UNAVAILABLE, "%s", causes[code < COUNT(causes) ? code : 0]);
}

// Returns the number of addresses, at least one.
static int look_up(const char *host, ip_address ips[MAX_ADDRESSES], uint64_t deadline) {
    handle_result started;
    wasi_look_up(network(), host, strlen(host), &started);
    if (started.failed) return failure(started.code);
    const handle lookup = started.handles[0];
    int count = 0;
    uint8_t code = NAME_UNRESOLVABLE;
    while (count < MAX_ADDRESSES) {
        address_result next;
        wasi_lookup_next(lookup, &next);
        if (next.failed && next.code == WOULD_BLOCK) {
            if (weir_await(wasi_lookup_subscribe(lookup), 0, deadline) >= 0) continue;
            next.code = TIMEOUT;
        }
        if (next.failed) code = next.code;
        if (next.failed || !next.is_some) break;
        ips[count++] = next.ip;
    }
    wasi_lookup_drop(lookup);
    return count > 0 ? count : failure(code);
}

static int connect_to(weir_socket *socket, const ip_address *ip, uint16_t port, uint64_t deadline) {
    handle_result result;
    wasi_tcp_create(ip->is_v6, &result);
    if (result.failed) return failure(result.code);
    socket->tcp = result.handles[0];
    empty_result started;
    if (ip->is_v6) {
        const uint16_t *w = ip->v6;
        wasi_tcp_start_connect(socket->tcp, network(), 1, port, 0, w[0], w[1], w[2], w[3], w[4], w[5], w[6], w[7], 0,
                               &started);
    } else {
        const uint8_t *b = ip->v4;
        wasi_tcp_start_connect(socket->tcp, network(), 0, port, b[0], b[1], b[2], b[3], 0, 0, 0, 0, 0, 0, &started);
    }
    if (started.failed) return failure(started.code);
    do {
        TRY(weir_await(wasi_tcp_subscribe(socket->tcp), 0, deadline));
        wasi_tcp_finish_connect(socket->tcp, &result);
    } while (result.failed && result.code == WOULD_BLOCK);
    if (result.failed) return failure(result.code);
    socket->input = result.handles[0];
    socket->output = result.handles[1];
    return 0;
}

int weir_socket_connect(weir_socket **result, const char *host, uint16_t port, uint64_t deadline) {
    ip_address ips[MAX_ADDRESSES];
    const int count = look_up(host, ips, deadline);
    for (int i = 0; i < count; i++) {
        weir_socket *socket = weir_allocate(1, sizeof *socket);
        if (connect_to(socket, &ips[i], port, weir_deadline_share(deadline, count - i)) == 0) {
            socket->host = weir_copy(weir_text(host));
            *result = socket;
            return 0;
        }
        weir_socket_close(socket);
    }
    return WEIR_FAILED;
}

int weir_socket_start_tls(weir_socket *socket, uint64_t deadline) {
    tls_result result;
    weir_tls_handshake(socket->tcp, socket->input, socket->output, socket->host, strlen(socket->host),
                       weir_ms_until(deadline), &result);
    // The host has taken the plain streams in any case.
    socket->input = result.failed ? 0 : result.streams[0];
    socket->output = result.failed ? 0 : result.streams[1];
    if (!result.failed) return 0;
    return FAIL(result.is_unavailable ? WEIR_UNAVAILABLE : WEIR_REFUSED, "%.*s", (int)result.words.size,
                result.words.data);
}

int weir_socket_read(weir_socket *socket, weir_buffer *into) { return weir_stream_read(socket->input, into); }

int weir_socket_write(weir_socket *socket, const char *data, size_t size) {
    return weir_stream_write(socket->output, data, size);
}

bool weir_socket_is_drained(weir_socket *socket) { return weir_stream_room(socket->output) != 0; }

bool weir_socket_wait(weir_socket *socket, bool for_room, uint64_t deadline) {
    const handle room = for_room ? wasi_output_subscribe(socket->output) : 0;
    return weir_await(wasi_input_subscribe(socket->input), room, deadline) >= 0;
}

// The host traps unless the streams are dropped before their socket.
void weir_socket_close(weir_socket *socket) {
    if (socket->input) wasi_input_drop(socket->input);
    if (socket->output) wasi_output_drop(socket->output);
    if (socket->tcp) wasi_tcp_drop(socket->tcp);
    free(socket->host);
    free(socket);
}
