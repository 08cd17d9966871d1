"""Reads, writes and waits on WASI's streams, with Python's time-outs and exceptions.

A time-out is in seconds, as for a socket: `None` waits until the deadline, and 0 does not wait.
"""

import errno
import time
from collections.abc import Sequence
from contextlib import AbstractContextManager
from typing import Any

from componentize_py_types import Err
from wit_world.imports import monotonic_clock, poll, streams

from ..hints import CallTimeoutError

# Network waits end after this share of the call limit, so that the sink can still answer.
NETWORK_SHARE = 0.8
MAX_READ_BYTES = 256 * 1024


class Deadline:
    """The end of all network waits in the current call."""

    def __init__(self) -> None:
        self._allowed = self._end = 0.0

    def restart(self, call_limit_ms: int | None = None) -> None:
        if call_limit_ms is not None:
            self._allowed = call_limit_ms / 1000 * NETWORK_SHARE
        self._end = time.monotonic() + self._allowed

    def limit(self, timeout: float | None) -> float:
        """Shortens a time-out to the time that is left."""
        left = max(0.0, self._end - time.monotonic())
        return left if timeout is None else min(timeout, left)

    def shortens(self, timeout: float | None) -> bool:
        """Whether a wait that begins now would end at the deadline, and not at its time-out."""
        return self.limit(timeout) != timeout


deadline = Deadline()


class Scope:
    """Drops resources in reverse order. The host traps if a parent goes before its child.

    The garbage collector keeps no order, so the owner must pass `close` to `weakref.finalize`.
    """

    def __init__(self) -> None:
        self._resources: list[AbstractContextManager[Any, Any]] = []

    def keep[R: AbstractContextManager[Any, Any]](self, resource: R) -> R:
        self._resources.append(resource)
        return resource

    def give_up[R: AbstractContextManager[Any, Any]](self, resource: R) -> R:
        """Returns a resource for a function that consumes it."""
        self._resources.remove(resource)
        return resource

    def drop(self, resource: AbstractContextManager[Any, Any]) -> None:
        self.give_up(resource).__exit__(None, None, None)

    def close(self) -> None:
        while self._resources:
            self._resources.pop().__exit__(None, None, None)


def ready(pollables: Sequence[poll.Pollable], timeout: float | None) -> list[int]:
    """Returns the indexes of the ready pollables, or none after the time-out."""
    with monotonic_clock.subscribe_duration(int(deadline.limit(timeout) * 1e9)) as timer:
        return [index for index in poll.poll([*pollables, timer]) if index < len(pollables)]


def wait(pollables: Sequence[poll.Pollable], timeout: float | None) -> list[int]:
    """Like `ready`, but raises after the time-out."""
    is_cut_short = deadline.shortens(timeout)
    if indexes := ready(pollables, timeout):
        return indexes
    if timeout == 0:
        raise BlockingIOError(errno.EAGAIN, "the operation would block")
    raise (CallTimeoutError if is_cut_short else TimeoutError)("timed out")


class Reader:
    """The receiving side of a connection or a response."""

    def __init__(self, scope: Scope, stream: streams.InputStream) -> None:
        self.stream = scope.keep(stream)
        self.pollable = scope.keep(stream.subscribe())

    def read(self, size: int, timeout: float | None) -> bytes:
        """Returns up to `size` bytes, and none at the end."""
        try:
            while not (data := self.stream.read(min(size, MAX_READ_BYTES))) and size:
                wait([self.pollable], timeout)
        except Err as error:
            if isinstance(error.value, streams.StreamError_Closed):
                return b""
            raise _failure(error.value) from None
        return data


class Writer:
    """The sending side of a connection or a request."""

    def __init__(self, scope: Scope, stream: streams.OutputStream, *, flush: bool = False) -> None:
        self.stream = scope.keep(stream)
        self.pollable = scope.keep(stream.subscribe())
        self._flush = flush
        self._room = 0

    def room(self) -> int:
        """How many bytes the host takes now. It is 0 while earlier bytes wait in the host."""
        try:
            self._room = self._room or self.stream.check_write()
        except Err as error:
            raise _failure(error.value) from None
        return self._room

    def wait(self, timeout: float | None) -> int:
        """Waits for room, and returns it."""
        while not (room := self.room()):
            wait([self.pollable], timeout)
        return room

    def write(self, data: bytes | memoryview, timeout: float | None) -> int:
        """Writes the first part of `data`, which must not be empty. Returns the part's size."""
        # The short part goes first. WASI cannot turn off Nagle's algorithm, which would hold it
        # back for 40 ms at a message's end.
        size = (len(data) - 1) % self.wait(timeout) + 1
        self._room = 0
        try:
            self.stream.write(bytes(data[:size]))
            if self._flush:
                self.stream.flush()
        except Err as error:
            raise _failure(error.value) from None
        return size


def _failure(error: streams.StreamError) -> OSError:
    if isinstance(error, streams.StreamError_Closed):
        return BrokenPipeError(errno.EPIPE, "the connection is closed")
    with error.value as cause:
        return ConnectionResetError(errno.ECONNRESET, cause.to_debug_string().partition("\n")[0])
