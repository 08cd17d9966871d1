"""The entry point. The builder imports it, and stores the interpreter's memory in the plugin."""

import contextlib
import functools
import importlib
import logging
import os
import sys
from collections.abc import Callable

import wit_world.exports

from .. import description, hints, log
from . import draws, exports, files, slot, stdlib

# The `PATTERN` of the project's Makefile, as the exported interfaces show it.
PATTERN = "deferred" if hasattr(wit_world.exports, "Sender") else ""
if hasattr(wit_world.exports, "Target"):
    PATTERN = "table"
    importlib.import_module("weir._guest.table")

# The builder numbers the folders that it gets.
PROJECT, REQUIREMENTS = "/0", "/2"
# Only the base of quick builds has this file. It lists the modules that the project imports.
IMPORTS = f"{PROJECT}/.imports"
IS_BASE = os.path.exists(IMPORTS)
# The standard library imports these inside functions.
LATE_MODULES = """
    _strptime ast base64 copy email.generator email.header email.iterators
    glob heapq locale selectors shutil string textwrap tokenize unicodedata warnings
"""
ENCODINGS = """
    ascii cp437 cp1252 idna iso8859_15 latin_1 punycode raw_unicode_escape unicode_escape utf_8_sig
    utf_16 utf_16_be utf_16_le utf_32
"""


def import_sink() -> None:
    try:
        importlib.import_module("sink")
    except Exception as error:
        error.add_note(hints.advice([error]))
        raise
    if len(description.exported) != 1:
        raise TypeError("sink.py must mark exactly one class with @weir.export")


def import_libraries() -> None:
    with open(IMPORTS) as names:
        for name in names.read().split():
            # The sink's own import reports a failure, with its line.
            with contextlib.suppress(Exception):
                importlib.import_module(name)


def import_early() -> None:
    with draws.watched() as places:
        (import_libraries if IS_BASE else import_sink)()
    # The builder shows the output only of a failed import.
    with open(f"{PROJECT}/.random-draws", "w") as report:
        report.write("\n".join(sorted(places)))


def keep_files() -> None:
    """Libraries also import the standard library late. Without them, the plugin stays smaller."""
    files.keep(PROJECT)
    names = os.listdir(REQUIREMENTS) if os.path.isdir(REQUIREMENTS) else []
    if has_libraries := any(name.endswith("-info") for name in names):
        files.keep(REQUIREMENTS)
    if has_libraries or IS_BASE:
        files.keep(os.path.dirname(logging.__path__[0]))
    sys.dont_write_bytecode = True
    vars(sys.modules["tokenize"]).update(_builtin_open=open)


def sink_exports() -> object:
    return exports.exports_of(description.exported[0], PATTERN)


class StandIn:
    """The exports of a base. The first call of an instance imports the sink from the slot."""

    def __init__(self) -> None:
        self._slot = slot.empty()
        self._exports = functools.cache(self._load)

    def __getattr__(self, name: str) -> Callable[..., object]:
        return lambda *arguments: getattr(self._exports(), name)(*arguments)

    def _load(self) -> object:
        for path, data in slot.unpack(self._slot).items():
            files.add(f"{PROJECT}/{path}", data)
        sys.path_importer_cache.pop(PROJECT, None)
        import_sink()
        return sink_exports()


files.install()
stdlib.install()
for name in LATE_MODULES.split():
    importlib.import_module(name)
for name in ENCODINGS.split():
    importlib.import_module(f"encodings.{name}")
import_early()
keep_files()
logging.basicConfig(level=logging.INFO, format="%(message)s", handlers=[log.Handler()])
# It would log the whole URL of each request, whose path or query may be secret.
logging.getLogger("httpx").setLevel(logging.WARNING)
exported = StandIn() if IS_BASE else sink_exports()


def Sink() -> object:  # noqa: N802
    """The builder calls this for each exported function. It has the name of the interface."""
    return exported


Joint = Sender = Target = Sink
