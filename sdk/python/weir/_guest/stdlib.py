"""Connects the standard library's network modules to the host."""

import hashlib
import select
import selectors
import socket
import sys
from typing import Any

from . import addresses, pbkdf2, sockets, ssl


def install() -> None:
    """Must run before any module imports `ssl`, or copies a name from `socket`."""
    sys.modules["ssl"] = ssl
    vars(socket).update(
        socket=sockets.Socket,
        socketpair=sockets.socketpair,
        getaddrinfo=addresses.getaddrinfo,
        gethostbyname=addresses.gethostbyname,
    )
    vars(hashlib).setdefault("pbkdf2_hmac", pbkdf2.pbkdf2_hmac)
    _install_select()
    _install_http()
    _install_asyncio()


def _install_select() -> None:
    # Libraries fall back to `select` where `poll` is missing, as on Windows.
    vars(select).pop("poll", None)
    vars(select).update(select=sockets.select)
    vars(selectors).pop("PollSelector", None)
    vars(selectors).update(DefaultSelector=selectors.SelectSelector)
    selectors.SelectSelector._select = staticmethod(sockets.select)  # type: ignore[attr-defined]


def _install_http() -> None:
    # These look for `ssl` when they are imported.
    import urllib.request

    from . import http

    over_sockets = urllib.request.AbstractHTTPHandler.do_open

    def do_open(handler: Any, connection: Any, request: Any, **options: Any) -> Any:
        is_usual = getattr(connection, "__module__", "") == "http.client"
        if not is_usual or not http.is_direct(request):
            return over_sockets(handler, connection, request, **options)
        if context := options.get("context"):
            context.check()
        return http.send(request)

    urllib.request.AbstractHTTPHandler.do_open = do_open  # type: ignore[assignment,method-assign]


def _install_asyncio() -> None:
    # asyncio looks for `ssl` when it is imported.
    from . import loop

    loop.install()
