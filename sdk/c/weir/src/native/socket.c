// TCP over POSIX sockets, so that native tests can reach a server.
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "../platform.h"

struct weir_socket {
    int descriptor;
};

static int failure(int number) { return FAIL(WEIR_UNAVAILABLE, "%s", strerror(number)); }

static int transferred(ssize_t size) {
    if (size >= 0) return (int)size;
    return errno == EAGAIN || errno == EINTR ? 0 : failure(errno);
}

static int connect_to(weir_socket *own, const struct addrinfo *address, uint64_t deadline) {
    own->descriptor = socket(address->ai_family, SOCK_STREAM, 0);
    if (own->descriptor < 0 || fcntl(own->descriptor, F_SETFL, O_NONBLOCK) < 0) return failure(errno);
    if (connect(own->descriptor, address->ai_addr, address->ai_addrlen) < 0 && errno != EINPROGRESS)
        return failure(errno);
    if (!weir_socket_wait(own, true, deadline)) return FAIL(WEIR_UNAVAILABLE, "timed out");
    int number = 0;
    socklen_t size = sizeof number;
    if (getsockopt(own->descriptor, SOL_SOCKET, SO_ERROR, &number, &size) < 0) return failure(errno);
    return number == 0 ? 0 : failure(number);
}

int weir_socket_connect(weir_socket **result, const char *host, uint16_t port, uint64_t deadline) {
    char service[8];
    (void)snprintf(service, sizeof service, "%d", port);
    struct addrinfo *addresses;
    const int problem = getaddrinfo(host, service, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &addresses);
    if (problem != 0) return FAIL(WEIR_UNAVAILABLE, "%s", gai_strerror(problem));
    int left = 0;
    for (const struct addrinfo *address = addresses; address; address = address->ai_next) left++;
    *result = NULL;
    for (const struct addrinfo *address = addresses; address && !*result; address = address->ai_next) {
        weir_socket *own = weir_allocate(1, sizeof *own);
        if (connect_to(own, address, weir_deadline_share(deadline, left--)) == 0) {
            *result = own;
        } else {
            weir_socket_close(own);
        }
    }
    freeaddrinfo(addresses);
    return *result ? 0 : WEIR_FAILED;
}

int weir_socket_start_tls(weir_socket *socket, uint64_t deadline) {
    (void)socket, (void)deadline;
    return FAIL(WEIR_REFUSED, "only the host provides TLS; test it with `weir verify`");
}

int weir_socket_read(weir_socket *socket, weir_buffer *into) {
    const ssize_t size = recv(socket->descriptor, weir_reserve(into, WEIR_READ_BYTES), WEIR_READ_BYTES, 0);
    if (size > 0) into->size += (size_t)size;
    return size == 0 ? WEIR_CLOSED : transferred(size);
}

int weir_socket_write(weir_socket *socket, const char *data, size_t size) {
    return transferred(send(socket->descriptor, data, weir_min(size, INT32_MAX), MSG_NOSIGNAL));
}

bool weir_socket_is_drained(weir_socket *socket) {
    (void)socket;
    return true;
}

bool weir_socket_wait(weir_socket *socket, bool for_room, uint64_t deadline) {
    struct pollfd wanted = {.fd = socket->descriptor, .events = for_room ? POLLIN | POLLOUT : POLLIN};
    int ready;
    do {
        ready = poll(&wanted, 1, (int)weir_ms_until(deadline));
    } while (ready < 0 && errno == EINTR);
    return ready > 0;
}

void weir_socket_close(weir_socket *socket) {
    if (socket->descriptor >= 0) close(socket->descriptor);
    free(socket);
}
