"""Pairs of sockets in memory, with which a library such as paho-mqtt wakes its own `select`.

A library makes a pair by listening on a free port of loopback, and connecting to it.
"""

import errno

# A listener keeps the port 0, so that its address is never that of a real server.
ADDRESSES = {("127.0.0.1", 0), ("::1", 0), ("localhost", 0)}
MAX_UNREAD_BYTES = 64 * 1024


class End:
    """One end of a pair. No thread can end a wait, so a wait times out at once."""

    def __init__(self, peer: End | None = None) -> None:
        self.peer: End = peer or End(self)
        self.is_closed = False
        self._unread = bytearray()

    def is_ready(self, *, writing: bool) -> bool:
        has_room = len(self.peer._unread) < MAX_UNREAD_BYTES
        return self.peer.is_closed or (has_room if writing else bool(self._unread))

    def read(self, size: int, timeout: float | None) -> bytes:
        self._wait(timeout, writing=False)
        data = bytes(self._unread[:size])
        del self._unread[:size]
        return data

    def write(self, data: bytes | memoryview, timeout: float | None) -> int:
        self._wait(timeout, writing=True)
        if self.peer.is_closed:
            raise BrokenPipeError(errno.EPIPE, "the connection is closed")
        part = data[: MAX_UNREAD_BYTES - len(self.peer._unread)]
        self.peer._unread += part
        return len(part)

    def _wait(self, timeout: float | None, *, writing: bool) -> None:
        if self.is_ready(writing=writing):
            return
        if timeout == 0:
            raise BlockingIOError(errno.EAGAIN, "the operation would block")
        raise TimeoutError("timed out")
