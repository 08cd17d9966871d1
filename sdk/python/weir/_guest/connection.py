"""A TCP connection over wasi:sockets, which the host encrypts on request."""

import contextlib
import errno
import socket

from componentize_py_types import Err
from wit_world.imports import instance_network, network, poll, tcp, tcp_create_socket, tls

from . import addresses
from .streams import Reader, Scope, Writer, deadline, wait

# How long `close` waits for the host to pass on the last bytes, in seconds.
LINGER = 1.0


class Connection:
    """Starts to connect when it is made. Its owner must close it."""

    def __init__(self, address: addresses.Address) -> None:
        self.address = address
        self.encrypted = False
        self._scope = Scope()
        self._streams: tuple[Reader, Writer] | None = None
        self._failure: tuple[object, ...] | None = None
        family = network.IpAddressFamily["IPV6" if ":" in address[0] else "IPV4"]
        try:
            self._tcp = self._scope.keep(tcp_create_socket.create_tcp_socket(family))
            self._connected = self._scope.keep(self._tcp.subscribe())
            with instance_network.instance_network() as net:
                self._tcp.start_connect(net, addresses.lower(address))
        except Err as error:
            raise self._fail(self._explain(error.value)) from None

    def streams(self, timeout: float | None) -> tuple[Reader, Writer]:
        """Waits until the connection stands."""
        while not self._streams:
            if self._failure:
                raise OSError(*self._failure)
            wait([self._connected], timeout)
            try:
                incoming, outgoing = self._tcp.finish_connect()
                self._streams = Reader(self._scope, incoming), Writer(self._scope, outgoing)
            except Err as error:
                if error.value is not network.ErrorCode.WOULD_BLOCK:
                    raise self._fail(self._explain(error.value)) from None
        return self._streams

    def pollable(self, *, writing: bool) -> poll.Pollable | None:
        """Says when a read or write can go on. `None` means now, because it would fail."""
        try:
            reader, writer = self.streams(0)
        except BlockingIOError:
            return self._connected
        except OSError:
            return None
        return writer.pollable if writing else reader.pollable

    def start_tls(self, name: str, timeout: float | None) -> tls.Failure | None:
        """Blocks until the handshake has ended. A failure closes the connection."""
        reader, writer = self.streams(timeout)
        writer.wait(timeout)
        scope, self._streams = self._scope, None
        scope.drop(reader.pollable)
        scope.drop(writer.pollable)
        plain = scope.give_up(reader.stream), scope.give_up(writer.stream)
        limit_ms = int(deadline.limit(timeout) * 1000)
        try:
            incoming, outgoing = tls.handshake(self._tcp, *plain, name, limit_ms)
        except Err as error:
            self._fail(OSError(errno.ENOTCONN, "the TLS handshake has failed"))
            failure: tls.Failure = error.value
            return failure
        self._streams = Reader(scope, incoming), Writer(scope, outgoing, flush=True)
        self.encrypted = True
        return None

    def local_address(self) -> addresses.Address:
        self.streams(0)
        try:
            return addresses.lift(self._tcp.local_address())
        except Err as error:
            raise self._explain(error.value) from None

    def keep_alive(self, enabled: bool) -> None:
        if not self._failure:
            with contextlib.suppress(Err):
                self._tcp.set_keep_alive_enabled(enabled)

    def shutdown(self, how: int) -> None:
        self.streams(0)
        self._linger()
        kinds = {socket.SHUT_RD: "RECEIVE", socket.SHUT_WR: "SEND", socket.SHUT_RDWR: "BOTH"}
        try:
            self._tcp.shutdown(tcp.ShutdownType[kinds[how]])
        except Err as error:
            raise self._explain(error.value) from None

    def close(self) -> None:
        self._linger()
        self._fail(OSError(errno.EBADF, "the socket is closed"))

    def _linger(self) -> None:
        if self._streams:
            with contextlib.suppress(OSError):
                self._streams[1].wait(LINGER)

    def _explain(self, code: network.ErrorCode) -> OSError:
        return addresses.failure(code, addresses.show(self.address))

    def _fail(self, error: OSError) -> OSError:
        # The exception itself would keep its frames alive, and so the socket.
        self._streams, self._failure = None, error.args
        self._scope.close()
        return error
