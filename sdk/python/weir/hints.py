"""Names a way out of the failures that only a built plugin has, and of common mistakes."""

import sys
import traceback
from collections.abc import Sequence
from pathlib import Path

# Packages that cannot run, each with what works in its place.
INSTEAD = {
    "pycurl": "httpx or requests",
    "asyncmy MySQLdb": "PyMySQL",
    "asyncpg psycopg psycopg2 psycopg_binary": "pg8000",
    "aiokafka confluent_kafka kafka": "the built-in sink `kafka`",
    "orjson ujson": "json",
    "paho": "paho-mqtt's `loop` in place of `loop_start`",
    "pika": "amqp",
    "pydantic pydantic_core": "dataclasses",
    "s3transfer": "`put_object`, or `TransferConfig(use_threads=False)`",
}
ANY_OTHER = (
    "a client in pure Python without threads, such as requests, pg8000, PyMySQL or redis-py; "
    "or write the sink in Go"
)
NATIVE_LOADERS = {"_ctypes", "_cffi_backend"}
UNKNOWN_ENCODING = "unknown encoding: "


class CallTimeoutError(TimeoutError):
    """A network wait timed out, because the call from Weir has used most of `limits.call`."""


def advice(causes: Sequence[BaseException]) -> str:
    """The first cause is the outermost. The result is empty for an ordinary failure."""
    for cause in causes:
        # A library such as pg8000 wraps this exception in one that says only "network error".
        if isinstance(cause, CallTimeoutError):
            return "The call has used most of `limits.call`; raise that limit if the target is slow"
        frames = traceback.walk_tb(cause.__traceback__)
        modules = [frame.f_globals.get("__name__", "") for frame, _ in frames]
        if isinstance(cause, ImportError) and cause.name:
            modules.append(cause.name)
        packages = [module.partition(".")[0] for module in modules]
        if lack := _lack(cause, packages):
            known = (use for p in packages for names, use in INSTEAD.items() if p in names.split())
            return f"This needs {lack}, which a plugin cannot have. Use {next(known, ANY_OTHER)}"
        if other := _missing(cause) or _mistake(cause):
            return other
    return ""


def _lack(cause: BaseException, packages: list[str]) -> str:
    if isinstance(cause, RuntimeError) and packages[-1:] == ["threading"]:
        return "threads"
    if isinstance(cause, ImportError) and packages and _is_native(packages[-1]):
        return "native code"
    return ""


def _is_native(package: str) -> bool:
    patterns = f"{package}/**/*.so", f"{package}.*so"
    files = (file for folder in sys.path for each in patterns for file in Path(folder).glob(each))
    return package in NATIVE_LOADERS or (package.isidentifier() and any(files))


def _missing(cause: BaseException) -> str:
    if isinstance(cause, ModuleNotFoundError) and cause.name:
        if cause.name.partition(".")[0] not in sys.stdlib_module_names:
            return f"Add the package of `{cause.name}` to requirements.txt"
        return (
            f"Add `import {cause.name}` at the top of sink.py. If that fails too, a plugin lacks "
            "the module, as it lacks bz2, lzma and the modules for Unix"
        )
    if isinstance(cause, ImportError) and cause.name and (part := getattr(cause, "name_from", "")):
        return f"If it is a module, add `import {cause.name}.{part}` at the top of sink.py"
    if isinstance(cause, LookupError) and str(cause).startswith(UNKNOWN_ENCODING):
        encoding = str(cause).removeprefix(UNKNOWN_ENCODING)
        return (
            f"Add `codecs.lookup({encoding!r})` at the top of sink.py, so that the build loads it"
        )
    if type(cause).__name__ == "ZoneInfoNotFoundError":
        return "Check the zone's name, and that requirements.txt has `tzdata`"
    if getattr(cause, "sqlite_errorname", "") == "SQLITE_BUSY":
        return "On a network mount, a crash leaves the folder FILE.lock; stop Weir, and remove it"
    return ""


def _mistake(cause: BaseException) -> str:
    """Recognises a common mistake by the function of the standard library that raises for it."""
    frames = [frame for frame, _ in traceback.walk_tb(cause.__traceback__)]
    if not frames:
        return ""
    module, function = frames[-1].f_globals.get("__name__"), frames[-1].f_code.co_name
    if (module, function) == ("asyncio.base_events", "_check_closed"):
        return (
            "A client works only on the loop that it started on, and `asyncio.run` closes its "
            "loop. Create one `asyncio.Runner` in `open`, and call its `run` in each method"
        )
    if module == "json.encoder" and isinstance(cause, ValueError):
        return "JSON has no NaN and no infinity; reject such a record, or replace the value"
    return ""
