"""The entry point. The builder imports it, and stores the interpreter's memory in the plugin.

A plugin has no files of its own, so everything that it needs must be loaded here.
"""

import importlib
import linecache
import logging
import os
import sys

import wit_world.exports

from .. import description, log
from . import exports, stdlib, zones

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
    except ModuleNotFoundError as error:
        error.add_note(
            "If it is a package, add it to requirements.txt. A plugin cannot hold native code, and "
            "its standard library lacks ctypes, bz2, lzma and the modules for Unix."
        )
        raise
    if len(description.exported) != 1:
        raise TypeError("sink.py must mark exactly one class with @weir.export")


def keep_source_lines() -> None:
    """Lets tracebacks quote the author's code."""
    project = os.path.dirname(sys.modules["sink"].__file__ or "") + "/"
    for module in list(sys.modules.values()):
        file = vars(module).get("__file__") if hasattr(module, "__dict__") else None
        if isinstance(file, str) and file.startswith(project):
            # Without a time, the cache does not look for the file again.
            linecache.cache[file] = 0, None, linecache.getlines(file), file


stdlib.install()
for name in LATE_MODULES.split():
    importlib.import_module(name)
for name in ENCODINGS.split():
    importlib.import_module(f"encodings.{name}")
import_sink()
zones.install()
keep_source_lines()
logging.basicConfig(level=logging.INFO, format="%(message)s", handlers=[log.Handler()])
exported = exports.exports_of(description.exported[0], hasattr(wit_world.exports, "Sender"))


def Sink() -> object:  # noqa: N802
    """The builder calls this for each exported function. It has the name of the interface."""
    return exported


Sender = Sink
