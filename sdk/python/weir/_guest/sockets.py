"""Replaces `socket.socket` and `select.select`.

The C library's sockets hide their WASI handles, so the host could not encrypt them. They would
also wait beyond the call limit.
"""

import errno
import itertools
import socket
import weakref
from collections.abc import Iterable
from typing import Any, Protocol

from ..hints import CallTimeoutError
from . import addresses, pairs
from .connection import Connection
from .streams import Reader, Writer, deadline, ready

# These numbers exist only for `select`. They lie above those of files.
_numbers = itertools.count(1 << 20)
_by_number: weakref.WeakValueDictionary[int, Socket] = weakref.WeakValueDictionary()


class Encryption(Protocol):
    """The part of an `ssl.SSLObject` that its socket calls."""

    def start(self, connection: Connection) -> None:
        """Runs the TLS handshake, and keeps a failure for the library's next call."""

    def after_reset(self, error: ConnectionResetError) -> bytes:
        """Returns the result of a failed read, or raises a better error."""


TOKEN_BYTES = 32
# The TLS handshakes that wait for a socket. A socket that is asked to send such a token starts TLS
# instead, and then receives the token as its response.
handshakes: weakref.WeakValueDictionary[bytes, Encryption] = weakref.WeakValueDictionary()


class Socket(socket.socket):
    """A TCP client. It inherits `makefile`, `close` and the context manager."""

    def __init__(
        self, family: int = -1, type: int = -1, proto: int = -1, fileno: int | None = None
    ) -> None:
        self._io_refs, self._closed = 0, False
        self._family = socket.AF_INET if family == -1 else socket.AddressFamily(family)
        self._timeout = socket.getdefaulttimeout()
        self._options: dict[tuple[int, int], Any] = {}
        self._connection: Connection | None = None
        self._peeked = b""
        self._encryption: Encryption | None = None
        # These three serve a pair of sockets: its address, a listener's ends, and this end.
        self._bound: Any = None
        self._unaccepted: list[pairs.End] | None = None
        self._end: pairs.End | None = None
        self._number = next(_numbers)
        is_tcp = self._family in (socket.AF_INET, socket.AF_INET6)
        if not is_tcp or type not in (-1, socket.SOCK_STREAM) or fileno is not None:
            raise _unsupported("sockets other than new TCP sockets")
        _by_number[self._number] = self

    @property
    def family(self) -> socket.AddressFamily:
        return self._family

    @property
    def type(self) -> socket.SocketKind:
        return socket.SOCK_STREAM

    @property
    def timeout(self) -> float | None:
        return self._timeout

    def fileno(self) -> int:
        return self._number

    def gettimeout(self) -> float | None:
        return self._timeout

    def settimeout(self, value: float | None, /) -> None:
        if value is not None and value < 0:
            raise ValueError("a time-out cannot be negative")
        self._timeout = None if value is None else float(value)

    def getblocking(self) -> bool:
        return self._timeout != 0

    def setblocking(self, flag: bool, /) -> None:
        self._timeout = None if flag else 0.0

    def setsockopt(self, level: int, option: int, value: Any, length: Any = None, /) -> None:
        """Only `SO_KEEPALIVE` has an effect."""
        self._options[level, option] = value
        if self._connection and (level, option) == (socket.SOL_SOCKET, socket.SO_KEEPALIVE):
            self._connection.keep_alive(bool(value))

    def getsockopt(self, level: int, option: int, length: int = 0, /) -> Any:
        if (level, option) == (socket.SOL_SOCKET, socket.SO_TYPE):
            return socket.SOCK_STREAM
        if (level, option) == (socket.SOL_SOCKET, socket.SO_ERROR) and self._connection:
            try:
                self._connection.streams(0)
            except OSError as error:
                return 0 if isinstance(error, BlockingIOError) else error.errno
        return self._options.get((level, option), 0)

    def connect(self, address: Any, /) -> None:
        self._check_open()
        if self._connection:
            self._connection.streams(0)
            raise OSError(errno.EISCONN, "the socket is already connected")
        if tuple(address[:2]) in pairs.ADDRESSES:
            return self._connect_pair(address)
        if self._bound:
            raise _unsupported("bind")
        found = addresses.getaddrinfo(address[0], address[1], self._family)[0][4]
        connection = Connection(found)
        self._own(connection)
        if self._options.get((socket.SOL_SOCKET, socket.SO_KEEPALIVE)):
            connection.keep_alive(True)
        if self._timeout == 0:
            raise BlockingIOError(errno.EINPROGRESS, "the socket is connecting")
        # A silent address must leave time for the name's next one.
        share = max(deadline.limit(None) / 2, 0.001)
        try:
            connection.streams(min(self._timeout or share, share))
        except OSError:
            self._disown().close()
            raise

    def connect_ex(self, address: Any, /) -> int:
        try:
            self.connect(address)
        except socket.gaierror:
            raise
        except OSError as error:
            return error.errno or errno.EAGAIN
        return 0

    def getpeername(self) -> Any:
        return self._bound if self._end else self._connected().address

    def getsockname(self) -> Any:
        if self._bound:
            return self._bound
        if self._connection:
            return self._connection.local_address()
        return ("0.0.0.0", 0) if self._family == socket.AF_INET else ("::", 0, 0, 0)

    def recv(self, size: int, flags: int = 0, /) -> bytes:
        if size < 0:
            raise ValueError("a size cannot be negative")
        if flags not in (0, socket.MSG_PEEK):
            raise _unsupported("flags other than MSG_PEEK")
        data = self._peeked or self._read(size)
        self._peeked = data if flags else data[size:]
        return data[:size]

    def recv_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        with memoryview(buffer).cast("B") as view:
            data = self.recv(min(nbytes or len(view), len(view)), flags)
            view[: len(data)] = data
        return len(data)

    def send(self, data: Any, flags: int = 0, /) -> int:
        view = memoryview(data).cast("B")
        if self._starts_tls(view):
            return len(view)
        return (self._end or self._streams()[1]).write(view, self._timeout) if view else 0

    def sendall(self, data: Any, flags: int = 0, /) -> None:
        writer = self._end or self._streams()[1]
        rest = data if type(data) is bytes else memoryview(data).cast("B")
        if self._starts_tls(rest):
            return
        while rest and (size := writer.write(rest, self._timeout)) < len(rest):
            rest = memoryview(rest)[size:]
        if self._timeout != 0 and isinstance(writer, Writer):
            writer.wait(self._timeout)

    def sendfile(self, file: Any, offset: int = 0, count: int | None = None) -> int:
        return int(self._sendfile_use_send(file, offset, count))  # type: ignore[attr-defined]

    def shutdown(self, how: int, /) -> None:
        if self._end:
            self._end.is_closed |= how != socket.SHUT_RD
        else:
            self._connected().shutdown(how)

    def bind(self, address: Any, /) -> None:
        # Clients such as paho-mqtt ask for any address and any port, which they get in any case.
        if tuple(address[:2]) in (("", 0), ("0.0.0.0", 0), ("::", 0)):
            return
        if tuple(address[:2]) not in pairs.ADDRESSES:
            raise _unsupported("bind")
        self._bound = tuple(address[:2])

    def listen(self, backlog: int = 0, /) -> None:
        if not self._bound:
            raise _unsupported("listen")
        self._unaccepted = []

    def accept(self) -> tuple[Socket, Any]:
        if not self._unaccepted:
            raise _unsupported("accept")
        accepted = Socket(self._family)
        accepted._bound, accepted._end = self._bound, self._unaccepted.pop(0)
        return accepted, self._bound

    def _connect_pair(self, address: Any) -> None:
        for listener in reversed(list(_by_number.values())):
            if listener._unaccepted is not None:
                self._bound, self._end = listener._bound, pairs.End()
                return listener._unaccepted.append(self._end.peer)
        raise ConnectionRefusedError(errno.ECONNREFUSED, f"{addresses.show(address)} has no server")

    def _starts_tls(self, data: bytes | memoryview) -> bool:
        if len(data) != TOKEN_BYTES or not (encryption := handshakes.pop(bytes(data), None)):
            return False
        encryption.start(self._connected())
        self._encryption = encryption
        self._peeked += data
        return True

    def _read(self, size: int) -> bytes:
        try:
            return (self._end or self._streams()[0]).read(size, self._timeout)
        except ConnectionResetError as error:
            if self._encryption:
                return self._encryption.after_reset(error)
            raise

    def _streams(self) -> tuple[Reader, Writer]:
        return self._connected().streams(self._timeout)

    def _connected(self) -> Connection:
        if not self._connection:
            self._check_open()
            raise OSError(errno.ENOTCONN, "the socket is not connected")
        return self._connection

    def _check_open(self) -> None:
        if self._number < 0:
            raise OSError(errno.EBADF, "the socket is closed")

    def _own(self, connection: Connection) -> None:
        self._connection = connection
        self._finalizer = weakref.finalize(self, connection.close)

    def _disown(self) -> Connection:
        connection, self._connection = self._connected(), None
        self._finalizer.detach()
        return connection

    def _real_close(self) -> None:
        """`close` calls this when the files of `makefile` are closed too."""
        if self._connection:
            self._disown().close()
        if self._end:
            self._end.is_closed = True
        _by_number.pop(self._number, None)
        self._number, self._peeked, self._end = -1, b"", None


def socketpair(*_: object, **__: object) -> tuple[Socket, Socket]:
    """Replaces the function of `socket`."""
    one, other = Socket(), Socket()
    one._end = pairs.End()
    other._end = one._end.peer
    return one, other


def select(
    readers: Iterable[Any],
    writers: Iterable[Any],
    _: Iterable[Any],
    timeout: float | None = None,
    /,
) -> tuple[list[Any], list[Any], list[Any]]:
    """Waits for sockets. Files are always ready, and nothing has exceptional conditions."""
    found: tuple[list[Any], list[Any], list[Any]] = [], [], []
    waiting, pollables = [], []
    for writing, items in enumerate((readers, writers)):
        for item in items:
            owner = _by_number.get(item if isinstance(item, int) else item.fileno())
            if owner and owner._peeked and not writing:
                owner = None
            if owner and owner._end and not owner._end.is_ready(writing=bool(writing)):
                continue
            connection = owner._connection if owner else None
            if pollable := connection and connection.pollable(writing=bool(writing)):
                waiting.append((item, found[writing]))
                pollables.append(pollable)
            else:
                found[writing].append(item)
    is_cut_short = deadline.shortens(timeout)
    for index in ready(pollables, 0 if any(found) else timeout):
        item, result = waiting[index]
        result.append(item)
    if is_cut_short and not any(found):
        raise CallTimeoutError("timed out")
    return found


def _unsupported(what: str) -> OSError:
    return OSError(errno.ENOTSUP, f"a plugin cannot use {what}")
