"""Fails a call that leaves asyncio work unfinished. The host takes a success as proof that the
records are written.

This module must not import asyncio, which a plugin can import only after it has replaced `ssl`.
"""

from __future__ import annotations

import threading
import weakref
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from types import CodeType, FrameType
from typing import TYPE_CHECKING, Any

from .errors import Broken
from .failure import place_of
from .sink import Plugin

if TYPE_CHECKING:
    from asyncio import Task, TimerHandle

    from .loop import WatchedLoop


_background: weakref.WeakSet[Task[Any] | TimerHandle] = weakref.WeakSet()
# A native test may run a server on a loop in another thread. Such a loop is not the sink's.
_thread = threading.local()


def background[W: Task[Any] | TimerHandle](work: W) -> W:
    """Lets an asyncio task or timer stay pending when a method of the sink returns.

    Use it for a reader or a heartbeat, and never for work that writes records. Returns `work`.
    """
    _background.add(work)
    return work


def current_watcher() -> Watcher | None:
    """The watcher of the instance whose call is running in this thread."""
    return getattr(_thread, "watcher", None)


class Watcher:
    """Watches the event loops of one instance. Each `WatchedLoop` reports to it during a call."""

    def __init__(self, plugin: type[Plugin]) -> None:
        self._plugin = plugin
        self._kept_loops: weakref.WeakSet[WatchedLoop] = weakref.WeakSet()
        self._loops: set[WatchedLoop] = set()
        # The tasks and timers of the project's own code, each with the place that started it.
        self._tasks: dict[Task[Any], str] = {}
        self._timers: dict[TimerHandle, str] = {}
        self._library_tasks: weakref.WeakSet[Task[Any]] = weakref.WeakSet()
        self._interrupted: list[Task[Any]] = []
        self._failures: list[BaseException] = []

    @contextmanager
    def call(self) -> Iterator[None]:
        """Surrounds a call of the sink. Raises if the call leaves work or an exception behind."""
        outer, _thread.watcher = current_watcher(), self
        try:
            self._loops.update(self._kept_loops)
            # A client learns here that the server has closed an idle connection.
            self._catch_up()
            yield
            self._check()
        except BaseException:
            self._cancel()
            raise
        finally:
            _thread.watcher = outer
            self._forget()

    def add_loop(self, loop: WatchedLoop) -> None:
        self._loops.add(loop)

    def add_task(self, task: Task[Any], code: CodeType | None, starter: FrameType) -> None:
        """`code` is that of the task's coroutine, and `starter` is the function that started it."""
        place = place_of(starter.f_code.co_filename, starter.f_lineno, self._plugin)
        if not place and code:
            place = place_of(code.co_filename, code.co_firstlineno, self._plugin)
        if place:
            self._tasks[task] = place
        else:
            self._library_tasks.add(task)

    def add_timer(self, timer: TimerHandle, starter: FrameType) -> None:
        if place := place_of(starter.f_code.co_filename, starter.f_lineno, self._plugin):
            self._timers[timer] = place

    def add_interrupted(self, task: Task[Any]) -> None:
        """Reports a task that was cancelled while its loop stood still, as `asyncio.run` does."""
        self._interrupted.append(task)

    def take_failure(self, exception: BaseException, *, is_of_callback: bool) -> bool:
        """Reports an exception that nothing has handled. Returns whether it will fail the call."""
        # The result of `gather` holds the exception of one of its tasks.
        is_own = any(getattr(task, "_exception", None) is exception for task in self._tasks)
        if is_own or is_of_callback:
            self._failures.append(exception)
        return is_own or is_of_callback

    def _catch_up(self) -> None:
        for loop in self._idle_loops():
            loop.catch_up()

    def _idle_loops(self) -> list[WatchedLoop]:
        return [loop for loop in self._loops if not loop.is_closed() and not loop.is_running()]

    def _check(self) -> None:
        if self._failures:
            raise self._failures[0]
        for task in self._tasks:
            # asyncio sets this flag on a failed task until something asks for its result.
            if getattr(task, "_log_traceback", False):
                task.result()
        dropped = [task for task in self._interrupted if task.get_loop().is_closed()]
        for task in dropped + self._unfinished_tasks():
            if task not in _background:
                raise Broken(self._explain(task))
        for timer, place in self._timers.items():
            if _is_pending(timer) and timer not in _background:
                raise Broken(
                    f"{place}the method returned while this timer was pending. Wait for its work, "
                    "cancel it, or pass it to `weir.background` if it writes no records"
                )

    def _unfinished_tasks(self) -> list[Task[Any]]:
        """Leaves out a library's tasks on a loop that stays open, such as a connection's reader."""
        unfinished = []
        for loop in self._loops:
            for task in loop.pending_tasks():
                if task in self._library_tasks and not loop.is_closed():
                    _background.add(task)
                elif task not in _background:
                    unfinished.append(task)
        return unfinished

    def _explain(self, task: Task[Any]) -> str:
        name = getattr(task.get_coro(), "__qualname__", task.get_name())
        if task in self._library_tasks:
            return (
                f"the event loop was closed while a library's task `{name}` was pending, so "
                "records may be unsent. Close the client before your coroutine returns, or keep "
                "one `asyncio.Runner` for all calls"
            )
        return (
            f"{self._tasks.get(task, '')}the method returned while the task `{name}` was pending. "
            "Await each task, or pass it to `weir.background` if it writes no records"
        )

    def _cancel(self) -> None:
        """The work of a failed call must not continue in the next one, which may be an abort."""
        for timer in self._timers:
            if timer not in _background:
                timer.cancel()
        for task in self._unfinished_tasks():
            if not task.get_loop().is_closed():
                task.cancel()
        # The call's first exception is the one to report.
        with suppress(Exception):
            for loop in self._idle_loops():
                loop.abort_unsent()
            self._catch_up()

    def _forget(self) -> None:
        """Keeps only what the next call needs: open loops, and background tasks that can fail."""
        self._kept_loops = weakref.WeakSet(loop for loop in self._loops if not loop.is_closed())
        self._tasks = {
            task: place
            for task, place in self._tasks.items()
            if task in _background and not task.done()
        }
        self._loops, self._timers, self._interrupted, self._failures = set(), {}, [], []


def _is_pending(timer: TimerHandle) -> bool:
    return getattr(timer, "_scheduled", False) and not timer.cancelled()
