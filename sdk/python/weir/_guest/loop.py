"""Adapts asyncio's event loop to a plugin, which has no threads and only the SDK's sockets."""

import asyncio
import asyncio.selector_events
import asyncio.unix_events
from collections.abc import Callable
from typing import Any

from .. import loop
from .sockets import Socket


class _Transport(asyncio.selector_events._SelectorSocketTransport):  # type: ignore[name-defined,misc]
    # This version joins the pieces. Sent one by one, they would wait for Nagle's algorithm.
    writelines = asyncio.WriteTransport.writelines


class PluginLoop(loop.WatchedLoop):
    """It waits with the SDK's `select`, so it raises `TimeoutError` before the call's limit."""

    def run_in_executor(  # type: ignore[override]
        self, executor: Any, func: Callable[..., Any], *args: Any
    ) -> asyncio.Future[Any]:
        """Runs the function in a task, and so blocks the loop. `getaddrinfo` uses this, too."""

        async def run_in_executor() -> Any:
            return func(*args)

        return self.create_task(run_in_executor())

    def _make_socket_transport(self, sock: Socket, *args: Any, **options: Any) -> Any:
        return _Transport(self, sock, *args, **options)


def install() -> None:
    """Must run before a library copies a name from asyncio."""
    loop.use(PluginLoop)
    vars(asyncio).update(SelectorEventLoop=PluginLoop, EventLoop=PluginLoop)
    policy: Any = vars(asyncio.unix_events)["_UnixDefaultEventLoopPolicy"]
    policy._loop_factory = PluginLoop
