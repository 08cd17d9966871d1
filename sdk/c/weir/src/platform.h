// The network below tcp.c and http.c. `wasi/` implements it for the host, and `native/` for tests.
#pragma once

#include "internal.h"

/// The result of a read or a write after the peer has closed the connection. It sets no error.
#define WEIR_CLOSED (-2)

/// The bytes of a host's name or IPv4 address, and those of an IPv6 address.
#define WEIR_HOST_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
#define WEIR_IPV6_BYTES "0123456789abcdefABCDEF:."

/// The most bytes of one read.
#define WEIR_READ_BYTES ((size_t)64 << 10)

/// The most bytes of a response's body.
#define WEIR_RESPONSE_BYTES ((size_t)16 << 20)

/// The messages of a socket's errors give only the cause. tcp.c adds the server's address.
typedef struct weir_socket weir_socket;

/// Tries the host's addresses in turn, each with a share of the time.
int weir_socket_connect(weir_socket **result, const char *host, uint16_t port, uint64_t deadline);

int weir_socket_start_tls(weir_socket *socket, uint64_t deadline);

/// Appends the bytes that have arrived, and returns their number. It does not wait.
int weir_socket_read(weir_socket *socket, weir_buffer *into);

/// Returns how many bytes it has taken. It does not wait.
int weir_socket_write(weir_socket *socket, const char *data, size_t size);

/// Whether all taken bytes have been handed to the system, or never will be.
bool weir_socket_is_drained(weir_socket *socket);

/// Waits for input, or also for room to write. Returns false at the deadline.
bool weir_socket_wait(weir_socket *socket, bool for_room, uint64_t deadline);

void weir_socket_close(weir_socket *socket);

/// A request that http.c has checked.
typedef struct {
    weir_request request; ///< With its method and all headers.
    bool https;
    const char *authority;
    const char *path;
    uint64_t deadline;
} weir_exchange;

/// Fills an empty response. The message of an error gives only the cause.
int weir_http_exchange(const weir_exchange *exchange, weir_response *response);

/// Splits `Name: value`. The value is null if there is no colon.
weir_header weir_split_header(const char *header);
