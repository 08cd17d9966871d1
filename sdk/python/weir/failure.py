"""Turns any exception into one of the five kinds of error, with the author's file and line."""

import email.utils
import errno
import inspect
import time
import traceback
import urllib.error
from collections.abc import Iterator
from pathlib import PurePath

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
    "HTTPException": Unavailable,
    "ConnectionError": Unavailable,
    "TimeoutError": Unavailable,
    "SSLError": Unavailable,
    "gaierror": Unavailable,
}
LATE_IMPORT = (
    ". A plugin holds only the modules that were imported during its build. "
    "Add `import {}` at the top of sink.py, and its package, if any, to requirements.txt"
)
UNKNOWN_ENCODING = "unknown encoding: "
LATE_ENCODING = (
    ". A plugin holds only the encodings that were used during its build. "
    "Add `codecs.lookup({!r})` at the top of sink.py"
)


def explain(exception: BaseException, plugin: type[Plugin]) -> Error:
    """Returns the error for the host. An exception that has no known kind is a bug."""
    if isinstance(exception, Error):
        return exception
    message = f"{_place(exception, plugin)}{headline(exception)}{_hint(exception)}"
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
        text = str(exception)
    except Exception:
        text = ""
    return f"{type(exception).__name__}: {text}" if text else type(exception).__name__


def _causes(exception: BaseException | None) -> Iterator[BaseException]:
    seen = set()
    while exception is not None and id(exception) not in seen:
        seen.add(id(exception))
        yield exception
        if isinstance(exception, urllib.error.URLError) and isinstance(exception.reason, OSError):
            exception = exception.reason
        elif exception.__suppress_context__ or type(exception).__module__ == "builtins":
            # A KeyError in a handler for network errors is still a bug.
            exception = exception.__cause__
        else:
            exception = exception.__context__


def _classify(cause: BaseException, message: str) -> Error | None:
    if isinstance(cause, Error):
        return type(cause)(message, code=cause.code, retry_after_ms=cause.retry_after_ms)
    if isinstance(cause, urllib.error.HTTPError):
        if cause.code not in RETRIED_STATUSES:
            return Refused(message, code=cause.code)
        pause = _retry_after_ms(cause.headers.get("Retry-After", "") if cause.headers else "")
        return Unavailable(message, code=cause.code, retry_after_ms=pause)
    if isinstance(cause, urllib.error.URLError):
        return Refused(message)  # Without an OSError inside, the URL is wrong.
    for base in type(cause).__mro__:
        if base.__name__ in KINDS_BY_NAME:
            return KINDS_BY_NAME[base.__name__](message)
    if isinstance(cause, OSError):
        kind = Refused if cause.errno in REFUSED_ERRNOS else Unavailable
        return kind(message, code=errno.errorcode.get(cause.errno or 0, ""))
    return None


def _retry_after_ms(header: str) -> int:
    """The header holds seconds or a date."""
    try:
        if header.strip().isdecimal():
            return int(header) * 1000
        date = email.utils.parsedate_to_datetime(header)
        return max(0, int((date.timestamp() - time.time()) * 1000))
    except (ValueError, OverflowError):
        return 0


def _place(exception: BaseException, plugin: type[Plugin]) -> str:
    """The innermost line in the author's project, as `sink.py:12: `."""
    project = PurePath(inspect.getfile(plugin)).parent
    for frame, line in reversed(list(traceback.walk_tb(exception.__traceback__))):
        file = PurePath(frame.f_code.co_filename)
        if file.is_relative_to(project) and not file.is_relative_to(SDK):
            name = file.relative_to(project).as_posix()
            if not name.startswith("."):  # Installed packages are in a hidden folder.
                return f"{name}:{line}: "
    return ""


def _hint(exception: BaseException) -> str:
    """Explains the failures that only a built plugin has."""
    for cause in _causes(exception):
        if isinstance(cause, ImportError) and cause.name:
            return LATE_IMPORT.format(_missing_module(cause))
        if isinstance(cause, LookupError) and str(cause).startswith(UNKNOWN_ENCODING):
            return LATE_ENCODING.format(str(cause).removeprefix(UNKNOWN_ENCODING))
    return ""


def _missing_module(error: ImportError) -> str:
    """After `from package import module`, the error's name is only the package."""
    part = getattr(error, "name_from", None)
    return f"{error.name}.{part}" if part else str(error.name)
