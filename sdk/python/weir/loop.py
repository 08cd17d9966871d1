"""The asyncio event loop of a sink, in a plugin and in native tests. It reports to `tasks`."""

import asyncio
import sys
import weakref
from collections.abc import Callable
from types import FrameType
from typing import Any

from .tasks import current_watcher

# `catch_up` ends after this many iterations, because a task or a server may never fall silent.
MAX_ROUNDS = 100
OWN_PACKAGES = {"asyncio", "weir", "weir._guest"}


class WatchedLoop(asyncio.SelectorEventLoop):
    """Outside of a sink's call, it behaves like the ordinary loop."""

    # The base class has these two.
    _ready: Any
    _transports: weakref.WeakValueDictionary[int, asyncio.WriteTransport]

    def __init__(self, selector: Any = None) -> None:
        super().__init__(selector)
        self._has_events = self._stops_after_wait = False
        self._pending_at_stop: list[asyncio.Task[Any]] = []
        self._stuck: weakref.WeakSet[asyncio.WriteTransport] = weakref.WeakSet()

    def run_until_complete(self, future: Any) -> Any:
        """After the future has succeeded, it also sends the bytes that the transports hold."""
        watcher = current_watcher()
        if not watcher or self.is_running():
            return super().run_until_complete(future)
        watcher.add_loop(self)
        for task in self._pending_at_stop:
            if task.cancelling():
                watcher.add_interrupted(task)
        self._pending_at_stop = []
        try:
            result = super().run_until_complete(future)
            self._send_buffers()
        except BaseException:
            # `asyncio.run` runs the loop again to clean up, and must not wait for a silent server.
            self._stuck.update(self._sending())
            raise
        self._pending_at_stop = self.pending_tasks()
        return result

    def catch_up(self) -> None:
        """Runs the tasks, timers and socket events that are ready, without waiting for more."""
        for _ in range(MAX_ROUNDS):
            self.stop()  # This makes `run_forever` run one iteration.
            self.run_forever()
            if not self._ready and not self._has_events:
                break

    def abort_unsent(self) -> None:
        """Ends each connection whose transport still holds bytes."""
        for transport in list(self._transports.values()):
            if transport.get_write_buffer_size():
                transport.abort()

    def pending_tasks(self) -> list[asyncio.Task[Any]]:
        """The tasks that are neither done nor cancelled."""
        return [task for task in asyncio.all_tasks(self) if not task.cancelling()]

    def create_task(self, coro: Any, **options: Any) -> asyncio.Task[Any]:
        task = super().create_task(coro, **options)
        if watcher := current_watcher():
            watcher.add_loop(self)
            watcher.add_task(task, getattr(coro, "cr_code", None), _outside_of_asyncio())
        return task

    def call_at(  # type: ignore[override]
        self, when: float, callback: Callable[..., object], *args: Any, **options: Any
    ) -> asyncio.TimerHandle:
        timer = super().call_at(when, callback, *args, **options)
        if watcher := current_watcher():
            starter = sys._getframe(1)
            if starter.f_code is asyncio.BaseEventLoop.call_later.__code__:
                starter = sys._getframe(2)
            watcher.add_timer(timer, starter)
        return timer

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        watcher, exception = current_watcher(), context.get("exception")
        is_of_callback = "handle" in context
        if watcher and exception and watcher.take_failure(exception, is_of_callback=is_of_callback):
            return
        super().default_exception_handler(context)

    def _process_events(self, events: list[Any]) -> None:
        self._has_events = bool(events)
        if self._stops_after_wait:
            self._stops_after_wait = False
            self.stop()
        super()._process_events(events)  # type: ignore[misc]

    def _send_buffers(self) -> None:
        """`drain` returns while a transport still holds up to 64 KiB, which would be lost."""
        self.catch_up()
        try:
            while self._sending():
                self._stops_after_wait = True
                self.run_forever()
                self.catch_up()
        finally:
            self._stops_after_wait = False

    def _sending(self) -> list[asyncio.WriteTransport]:
        transports = (each for each in self._transports.values() if each not in self._stuck)
        return [each for each in transports if each.get_write_buffer_size()]


def use(loop: type[WatchedLoop]) -> None:
    """Makes `asyncio.run`, `asyncio.Runner` and `asyncio.new_event_loop` create such loops."""
    for module in (asyncio, asyncio.events):
        vars(module).update(new_event_loop=loop)


def _outside_of_asyncio() -> FrameType:
    """The innermost caller that belongs neither to asyncio nor to the SDK."""
    frame = sys._getframe(1)
    while frame.f_back and frame.f_globals.get("__package__") in OWN_PACKAGES:
        frame = frame.f_back
    return frame
