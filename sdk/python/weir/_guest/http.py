"""Sends the requests of `urllib.request` through wasi:http.

They need `grant.http`, as in other languages, and the host reuses its connections. Redirects,
cookies and authentication stay with urllib.
"""

import errno
import http.client
import io
import re
import socket
import urllib.error
import urllib.parse
import urllib.request
import weakref
from collections.abc import Iterator
from typing import Any

from componentize_py_types import Err, Ok
from wit_world.imports import outgoing_handler, poll
from wit_world.imports import wasi_http_types as wit

from . import addresses, ssl
from .streams import Reader, Scope, Writer, deadline, wait

# The host sets these itself.
HOP_HEADERS = {"connection", "host", "keep-alive", "transfer-encoding"}
BLOCK_BYTES = 256 * 1024
# Strict servers respond with 411 to these methods if the length is missing.
METHODS_WITH_BODY = {"POST", "PUT", "PATCH"}


def is_direct(request: urllib.request.Request) -> bool:
    """wasi:http cannot use a proxy or another `Host` header."""
    host = request.get_header("Host", request.host)
    is_tunnelled = getattr(request, "_tunnel_host", None)
    return host == request.host and not request.has_proxy() and not is_tunnelled


def send(request: urllib.request.Request) -> http.client.HTTPResponse:
    """Returns when the head of the response is there."""
    timeout = request.timeout
    timeout = timeout if isinstance(timeout, int | float | None) else socket.getdefaulttimeout()
    scope = Scope()
    try:
        body = _Response(scope, _exchange(scope, request, timeout), timeout)
    except BaseException as error:
        scope.close()
        if isinstance(error, OSError):
            raise urllib.error.URLError(error) from None
        raise
    response: Any = http.client.HTTPResponse(body, method=request.get_method())  # type: ignore[arg-type]
    response.begin()
    # urllib's callers expect these.
    response.url, response.msg = request.full_url, response.reason
    return response  # type: ignore[no-any-return]


def _exchange(
    scope: Scope, request: urllib.request.Request, timeout: float | None
) -> wit.IncomingResponse:
    outgoing = _lower(request)
    options = wit.RequestOptions()
    options.set_connect_timeout(int(deadline.limit(timeout) * 1e9))
    body = None if request.data is None else scope.keep(outgoing.body())
    try:
        future = scope.keep(outgoing_handler.handle(outgoing, options))
    except Err as error:
        raise _failure(error.value, request) from None
    answered = scope.keep(future.subscribe())
    if body:
        _upload(scope, body, request.data, answered, timeout)
    while (answer := future.get()) is None:
        wait([answered], timeout)
    assert isinstance(answer, Ok), "the response is taken only once"
    if isinstance(answer.value, Err):
        raise _failure(answer.value.value, request)
    return scope.keep(answer.value.value)


def _lower(request: urllib.request.Request) -> wit.OutgoingRequest:
    """No message shows a URL or a header's value, which may hold secrets."""
    if "@" in request.host:
        raise http.client.InvalidURL("a URL cannot hold a login; send an Authorization header")
    fields = wit.Fields()
    for name, value in request.header_items():
        try:
            if name.lower() not in HOP_HEADERS:
                raw = value if isinstance(value, bytes) else str(value).encode("latin-1")
                fields.append(name, raw)
        except Err, UnicodeEncodeError:
            raise ValueError(f"the header {name} is invalid or not allowed") from None
    lacks_length = request.data is None and not request.has_header("Content-length")
    if lacks_length and request.get_method().upper() in METHODS_WITH_BODY:
        fields.append("content-length", b"0")
    outgoing = wit.OutgoingRequest(fields)
    try:
        outgoing.set_method(wit.Method_Other(request.get_method()))
        outgoing.set_scheme(wit.Scheme_Https() if request.type == "https" else wit.Scheme_Http())
        host = request.host
        outgoing.set_authority(host if host.isascii() else host.encode("idna").decode())
        path = request.selector
        outgoing.set_path_with_query(path if path.startswith("/") else f"/{path}")
    except Err:
        raise http.client.InvalidURL("the method or the URL is invalid") from None
    return outgoing


def _upload(
    scope: Scope, body: wit.OutgoingBody, data: Any, answered: poll.Pollable, timeout: float | None
) -> None:
    """Stops if the server answers early or the connection ends. The response has the reason."""
    writer = Writer(scope, body.write())
    for block in _blocks(data):
        try:
            while block:
                while not writer.room():
                    if wait([writer.pollable, answered], timeout) == [1]:
                        return
                block = block[writer.write(block, timeout) :]
        except ConnectionError:
            return
    scope.drop(writer.pollable)
    scope.drop(writer.stream)
    try:
        wit.OutgoingBody.finish(scope.give_up(body), None)
    except Err:
        raise ValueError("the body is not as long as its Content-Length says") from None


def _blocks(data: Any) -> Iterator[memoryview]:
    """urllib takes bytes, a file, or an iterable of bytes."""
    if hasattr(data, "read"):
        while block := data.read(BLOCK_BYTES):
            yield memoryview(block.encode("latin-1") if isinstance(block, str) else block)
        return
    try:
        blocks = [memoryview(data)]
    except TypeError:
        blocks = data
    yield from (memoryview(block).cast("B") for block in blocks)


def _failure(code: wit.ErrorCode, request: urllib.request.Request) -> OSError:
    url = urllib.parse.urlsplit(request.full_url)
    server = addresses.show((url.hostname, url.port or (443 if url.scheme == "https" else 80)))
    name = type(code).__name__.removeprefix("ErrorCode_")
    message = f"{server}: {re.sub('(?<=.)(?=[A-Z])', ' ', name).lower()}"
    if name == "HttpRequestDenied":
        return addresses.not_granted("http", server)
    if name in ("TlsCertificateError", "TlsAlertReceived"):
        return ssl.SSLCertVerificationError(ssl.SSL_ERROR_SSL, message)
    if name == "ConnectionRefused":
        return ConnectionRefusedError(errno.ECONNREFUSED, message)
    return TimeoutError(message) if name.endswith("Timeout") else ConnectionError(message)


class _Response(io.RawIOBase):
    """A response in the bytes of HTTP/1.1. It stands in for the socket of an `HTTPResponse`."""

    def __init__(self, scope: Scope, response: wit.IncomingResponse, timeout: float | None) -> None:
        self._release = weakref.finalize(self, scope.close)
        self._timeout = timeout
        status = response.status()
        lines = [f"HTTP/1.1 {status} {http.client.responses.get(status, '')}".encode()]
        with response.headers() as headers:
            entries = headers.entries()
        lines += [b"%s: %s" % (n.encode(), v) for n, v in entries if n.lower() not in HOP_HEADERS]
        self._head = io.BytesIO(b"\r\n".join([*lines, b"", b""]))
        self._reader = Reader(scope, scope.keep(response.consume()).stream())

    def makefile(self, mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any, /) -> int:
        data = self._head.read(len(buffer)) or self._reader.read(len(buffer), self._timeout)
        buffer[: len(data)] = data
        return len(data)

    def close(self) -> None:
        self._release()
        super().close()
