"""Turns any exception into one of the five kinds of error, with the author's file and line."""

import email.utils
import errno
import functools
import inspect
import json
import re
import time
import traceback
import urllib.error
from collections.abc import Iterator
from pathlib import PurePath
from typing import Any

from . import hints
from .errors import Broken, Error, Refused, Unavailable
from .sink import Plugin

SDK = PurePath(__file__).parent
# Only the operator can fix these. Others, such as a full disk, may pass.
REFUSED_ERRNOS = {
    errno.EACCES,
    errno.EPERM,
    errno.EROFS,
    errno.ENOENT,
    errno.ENOTDIR,
    errno.ENOTSUP,
}
RETRIED_STATUSES = {408, 409, 425, 429, *range(500, 600)}
# Kinds by the name of a class or base class. Many libraries have a ConnectionError of their own.
KINDS_BY_NAME: dict[str, type[Error]] = {
    "SSLCertVerificationError": Refused,
    "InvalidURL": Refused,
    "InvalidSchema": Refused,
    "MissingSchema": Refused,
    "UnsupportedProtocol": Refused,
    "URLRequired": Refused,
    "TooManyRedirects": Refused,
    "LocalProtocolError": Broken,
    "TransportError": Unavailable,
    "HTTPException": Unavailable,
    "ConnectionError": Unavailable,
    "TimeoutError": Unavailable,
    "SSLError": Unavailable,
    "gaierror": Unavailable,
    "IncompleteReadError": Unavailable,
    "ClientConnectionError": Unavailable,
    "ClientPayloadError": Unavailable,
    "ConnectionClosedError": Unavailable,
    "NoServersError": Unavailable,
    "StaleConnectionError": Unavailable,
}
PASSING_IN_SQLITE = ("SQLITE_BUSY", "SQLITE_LOCKED", "SQLITE_FULL", "SQLITE_IOERR")
# HTTP clients quote the whole URL, whose login, path or query may be secret.
URL = re.compile(r"""(https?://)(?:[^/\s]*@)?([^/?#\s'"]*)[^\s'"]*| with url: /\S*""")
# They also quote an invalid header value, which may be a token with a line feed.
HEADER_VALUE = re.compile(r"(?<=header value):? b?['\"].*", re.DOTALL)


def explain(exception: BaseException, plugin: type[Plugin]) -> Error:
    """Returns the error for the host. An exception that has no known kind is a bug."""
    exception = _first_of_group(exception)
    if isinstance(exception, Error):
        return exception
    message = f"{_place(exception, plugin)}{headline(exception)}"
    if advice := hints.advice(list(_causes(exception))):
        message += f". {advice}"
    for base in type(exception).__mro__:
        if base in plugin.errors:
            return plugin.errors[base](message)
    # The innermost cause knows best: a library's ConnectionError may hide a missing grant.
    for cause in reversed(list(_causes(exception))):
        if error := _classify(cause, message):
            return error
    return Broken(message)


def headline(exception: BaseException) -> str:
    """The exception's class and text."""
    try:
        text = HEADER_VALUE.sub("", URL.sub(r"\1\2", str(exception)))
    except Exception:
        text = ""
    return f"{type(exception).__name__}: {text}" if text else type(exception).__name__


def _first_of_group(exception: BaseException) -> BaseException:
    """In the group of a `TaskGroup`, the first exception is the one that ended the other tasks."""
    while isinstance(exception, BaseExceptionGroup):
        exception = exception.exceptions[0]
    return exception


def _causes(exception: BaseException | None) -> Iterator[BaseException]:
    seen = set()
    while exception is not None and id(exception) not in seen:
        seen.add(id(exception))
        exception = _first_of_group(exception)
        yield exception
        if isinstance(exception, urllib.error.URLError) and isinstance(exception.reason, OSError):
            exception = exception.reason
        elif exception.args and isinstance(exception.args[0], OSError):
            exception = exception.args[0]  # httpcore keeps the cause only here.
        elif exception.__suppress_context__ or type(exception).__module__ == "builtins":
            # A KeyError in a handler for network errors is still a bug.
            exception = exception.__cause__
        else:
            exception = exception.__context__


def _classify(cause: BaseException, message: str) -> Error | None:
    if isinstance(cause, Error):
        return type(cause)(message, code=cause.code, retry_after_ms=cause.retry_after_ms)
    status, headers = _response(cause)
    if isinstance(status, int) and status >= 300:
        if status not in RETRIED_STATUSES:
            return Refused(message, code=status)
        pause = _retry_after_ms(headers.get("retry-after", "") if headers else "")
        return Unavailable(message, code=status, retry_after_ms=pause)
    if (code := getattr(cause, "sqlite_errorname", "")).startswith(PASSING_IN_SQLITE):
        return Unavailable(message, code=code)
    if isinstance(cause, urllib.error.URLError):
        return Refused(message)  # Without an OSError inside, the URL is wrong.
    for base in type(cause).__mro__:
        if base.__name__ in KINDS_BY_NAME:
            return KINDS_BY_NAME[base.__name__](message)
    if isinstance(cause, OSError) and not _is_bad_value(cause):
        kind = Refused if cause.errno in REFUSED_ERRNOS else Unavailable
        return kind(message, code=errno.errorcode.get(cause.errno or 0, ""))
    return None


def _is_bad_value(cause: OSError) -> bool:
    """Every exception of requests is an `OSError`, also one for a NaN or an invalid header."""
    if isinstance(cause, json.JSONDecodeError):
        return False  # It is about a response, such as the error page of a proxy.
    return any(isinstance(each, ValueError | TypeError) for each in (cause, *cause.args[:1]))


def _response(cause: BaseException) -> tuple[Any, Any]:
    """The HTTP status and the headers, if the exception has them."""
    response = getattr(cause, "response", None)
    if isinstance(cause, urllib.error.HTTPError):
        return cause.code, cause.headers
    if isinstance(response, dict):  # botocore
        metadata = response.get("ResponseMetadata", {})
        # Many services of AWS throttle with the status 400.
        code = str(response.get("Error", {}).get("Code"))
        is_busy = re.search("Throttl|ThroughputExceeded|RequestLimitExceeded|RequestTimeout", code)
        return 429 if is_busy else metadata.get("HTTPStatusCode"), metadata.get("HTTPHeaders")
    if hasattr(cause, "request_info"):  # aiohttp
        return getattr(cause, "status", None), getattr(cause, "headers", None)
    holder = cause if response is None else response
    return getattr(holder, "status_code", None), getattr(holder, "headers", None)


def _retry_after_ms(header: str) -> int:
    """The header holds seconds or a date."""
    try:
        if header.strip().isdecimal():
            return int(header) * 1000
        date = email.utils.parsedate_to_datetime(header)
        return max(0, int((date.timestamp() - time.time()) * 1000))
    except ValueError, OverflowError:
        return 0


def _place(exception: BaseException, plugin: type[Plugin]) -> str:
    """The innermost line in the author's project, as `sink.py:12: `."""
    for frame, line in reversed(list(traceback.walk_tb(exception.__traceback__))):
        if place := place_of(frame.f_code.co_filename, line, plugin):
            return place
    return ""


def place_of(filename: str, line: int, plugin: type[Plugin]) -> str:
    """A line as `sink.py:12: `. The result is empty for a file outside the author's project."""
    name = _name_in_project(filename, plugin)
    return f"{name}:{line}: " if name else ""


@functools.cache
def _name_in_project(filename: str, plugin: type[Plugin]) -> str:
    file, project = PurePath(filename), PurePath(inspect.getfile(plugin)).parent
    if not file.is_relative_to(project) or file.is_relative_to(SDK):
        return ""
    name = file.relative_to(project).as_posix()
    is_installed = name.startswith(".") or "site-packages/" in name
    return "" if is_installed else name
