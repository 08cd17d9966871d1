// Blocking TCP connections, which the host encrypts on request. They need `grant.tcp`.
//
// Every wait ends before the host's limit for the call. A failure is WEIR_UNAVAILABLE, unless the
// address, a grant or a certificate is wrong. It closes the connection, so that a late answer is
// never taken for that of the next request.
#pragma once

#include "bytes.h"

#ifdef __cplusplus
extern "C" {
#endif

/// A connection. Start with `{0}`. Only `timeout_ms` is public.
typedef struct {
    uint32_t timeout_ms; ///< A limit for each function. With 0, only connecting has one, of 10 s.
    struct weir_socket *socket;
    char address[264];
    weir_buffer input;
    size_t consumed;
} weir_tcp;

/// Connects to `name:port`, `1.2.3.4:port` or `[::1]:port`, unless that connection still stands.
/// So call it before each request. Returns 1 for a new connection, which may need TLS or a login,
/// and 0 for the old one.
int weir_tcp_connect(weir_tcp *tcp, const char *address);

/// Turns the connection into TLS, at its start or after plain messages. The host checks the
/// server's certificate, and takes certificate files from the grant. It fails in native tests.
int weir_tcp_start_tls(weir_tcp *tcp);

/// Sends all bytes. Send a request in one call: a second short piece can be delayed by 40 ms.
/// Answers that arrive meanwhile are kept for the next read.
int weir_tcp_send(weir_tcp *tcp, const void *data, size_t size);

/// Reads a line, and returns its length without LF or CRLF. `line` gets a C string that is valid
/// until the next use of the connection.
int weir_tcp_read_line(weir_tcp *tcp, const char **line);

/// Reads exactly `size` bytes.
int weir_tcp_read(weir_tcp *tcp, void *into, size_t size);

/// Reads from 1 to `size` bytes, and returns their number. Returns 0 if the server has closed.
int weir_tcp_read_some(weir_tcp *tcp, void *into, size_t size);

/// Frees everything. It does nothing to a closed connection.
void weir_tcp_close(weir_tcp *tcp);

#ifdef __cplusplus
}
#endif
