"""The entry point. The builder imports it, and stores the interpreter's memory in the plugin."""

import importlib
import logging
import os
import sys

import wit_world.exports

from .. import description, hints, log
from . import draws, exports, files, stdlib

# The builder numbers the folders that it gets.
PROJECT, REQUIREMENTS = "/0", "/2"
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
        with draws.watched() as places:
            importlib.import_module("sink")
    except Exception as error:
        error.add_note(hints.advice([error]))
        raise
    # The builder shows the output only of a failed import.
    with open(f"{PROJECT}/.random-draws", "w") as report:
        report.write("\n".join(sorted(places)))
    if len(description.exported) != 1:
        raise TypeError("sink.py must mark exactly one class with @weir.export")


def keep_files() -> None:
    """Libraries also import the standard library late. Without them, the plugin stays smaller."""
    files.keep(PROJECT)
    if os.path.isdir(REQUIREMENTS) and any(n.endswith("-info") for n in os.listdir(REQUIREMENTS)):
        files.keep(REQUIREMENTS)
        files.keep(os.path.dirname(logging.__path__[0]))
    sys.dont_write_bytecode = True
    vars(sys.modules["tokenize"]).update(_builtin_open=open)


files.install()
stdlib.install()
for name in LATE_MODULES.split():
    importlib.import_module(name)
for name in ENCODINGS.split():
    importlib.import_module(f"encodings.{name}")
import_sink()
keep_files()
logging.basicConfig(level=logging.INFO, format="%(message)s", handlers=[log.Handler()])
# It would log the whole URL of each request, whose path or query may be secret.
logging.getLogger("httpx").setLevel(logging.WARNING)
exported = exports.exports_of(description.exported[0], hasattr(wit_world.exports, "Sender"))


def Sink() -> object:  # noqa: N802
    """The builder calls this for each exported function. It has the name of the interface."""
    return exported


Joint = Sender = Sink
