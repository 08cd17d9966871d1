"""Exceptions become the contract's errors."""

import asyncio
import errno
import http.client
import json
import socket
import ssl
from email.message import Message
from urllib.error import HTTPError, URLError

import pytest
from sinks import simple_sink, throw

import weir
from weir.testing import Driver, batch


class LibraryError(Exception):
    pass


class RequestException(OSError):
    """Like the base class of the exceptions of requests."""


def like_requests(base: type[Exception], *arguments: object) -> Exception:
    bases = (base, RequestException)
    exception: Exception = type("OfRequests", bases, {})(*arguments)
    return exception


def error_of(exception: BaseException) -> weir.Error:
    with pytest.raises(weir.Error) as caught:
        Driver(simple_sink(throw(exception)), {}).deliver(batch([b"a"]))
    return caught.value


def during(handled: Exception, raised: Exception) -> Exception:
    raised.__context__ = handled
    return raised


def status(code: int, retry_after: str = "") -> HTTPError:
    headers = Message()
    headers["Retry-After"] = retry_after
    return HTTPError("http://localhost/?token=secret", code, "words", headers, None)


@pytest.mark.parametrize(
    ("exception", "kind"),
    [
        (ConnectionResetError(), weir.Unavailable),
        (TimeoutError(), weir.Unavailable),
        (socket.gaierror(errno.ENOENT, "no name"), weir.Unavailable),
        (ssl.SSLEOFError(errno.EPERM, "the end"), weir.Unavailable),
        (http.client.IncompleteRead(b""), weir.Unavailable),
        (OSError(errno.ENOSPC, "full"), weir.Unavailable),
        (URLError(ConnectionRefusedError()), weir.Unavailable),
        (type("ConnectionError", (LibraryError,), {})(), weir.Unavailable),
        (during(TimeoutError(), LibraryError()), weir.Unavailable),
        (during(PermissionError(errno.EACCES, "no grant"), LibraryError()), weir.Refused),
        (URLError(ssl.SSLCertVerificationError()), weir.Refused),
        (URLError("unknown url type"), weir.Refused),
        (ZeroDivisionError(), weir.BadData),
        (OverflowError(), weir.Refused),
        (during(TimeoutError(), KeyError()), weir.Broken),
        (LibraryError(), weir.Broken),
        (SystemExit(1), weir.Broken),
        (RequestException(), weir.Unavailable),
        (RequestException(ValueError("NaN")), weir.Broken),
        (like_requests(ValueError, "an invalid header"), weir.Broken),
        (like_requests(json.JSONDecodeError, "an error page", "<html>", 0), weir.Unavailable),
        (asyncio.IncompleteReadError(b"", 1), weir.Unavailable),
        (ExceptionGroup("", [weir.Conflict("first"), KeyError()]), weir.Conflict),
        (
            during(ExceptionGroup("", [PermissionError(errno.EACCES, "")]), LibraryError()),
            weir.Refused,
        ),
    ],
)
def test_each_exception_gets_its_kind(exception: BaseException, kind: type[weir.Error]) -> None:
    assert type(error_of(exception)) is kind


def test_a_bug_shows_the_authors_line() -> None:
    line = throw(KeyError()).__code__.co_firstlineno + 1
    assert str(error_of(KeyError("id"))) == f"sinks.py:{line}: KeyError: 'id'"


@pytest.mark.parametrize(
    ("exception", "expected"),
    [
        (status(429, "3"), (weir.Unavailable, "429", 3000)),
        (status(503, "soon"), (weir.Unavailable, "503", 0)),
        (status(503, "Wed, 21 Oct 2015 07:28:00 GMT"), (weir.Unavailable, "503", 0)),
        (status(403, "3"), (weir.Refused, "403", 0)),
    ],
)
def test_a_status_gives_kind_code_and_pause(exception: HTTPError, expected: object) -> None:
    error = error_of(exception)
    assert (type(error), error.code, error.retry_after_ms) == expected
    assert "secret" not in str(error)


def test_a_pause_can_be_a_date() -> None:
    assert error_of(status(503, "Fri, 01 Jan 2999 00:00:00 GMT")).retry_after_ms > 0


def test_late_loading_explains_itself() -> None:
    missing = ModuleNotFoundError("No module named 'csv'", name="csv")
    assert "Add `import csv` at the top of sink.py" in str(error_of(missing))
    assert "codecs.lookup('koi8-r')" in str(error_of(LookupError("unknown encoding: koi8-r")))


def test_an_invalid_header_is_not_shown() -> None:
    client = http.client.HTTPConnection("localhost")
    client.putrequest("GET", "/")
    with pytest.raises(ValueError, match="secret") as caught:
        client.putheader("Authorization", "secret\n")
    assert str(error_of(caught.value)).endswith("ValueError: Invalid header value")
