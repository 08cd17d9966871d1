"""Notices random numbers during the build. Every instance of the plugin would have the same."""

import contextlib
import inspect
import os
import random
import sys
from collections.abc import Iterator
from typing import Any


@contextlib.contextmanager
def watched() -> Iterator[set[str]]:
    """Collects the places that draw. Libraries keep the wrappers, so those only fall silent."""
    places: set[str] = set()
    urandom, seed, state, is_watching = os.urandom, random.Random.seed, random.getstate(), True

    def watched_urandom(size: int, /) -> bytes:
        # multiprocessing draws a key for child processes, which a plugin never has.
        if is_watching and sys._getframe(1).f_globals.get("__package__") != "multiprocessing":
            places.add(_caller())
        return urandom(size)

    def watched_seed(self: random.Random, a: Any = None, version: int = 2) -> None:
        if is_watching and a is None:
            places.add(_caller())
        seed(self, a, version)

    vars(os)["urandom"] = vars(random)["_urandom"] = watched_urandom
    random.Random.seed = watched_seed  # type: ignore[method-assign]
    yield places
    is_watching = False
    if random.getstate() != state:
        places.add("a call of the module `random`")


def _caller() -> str:
    """The innermost line outside of the standard library and the SDK."""
    frame = inspect.currentframe()
    while frame:
        module = frame.f_globals.get("__name__", "")
        if module.partition(".")[0] not in {"weir", *sys.stdlib_module_names}:
            return f"line {frame.f_lineno} of {module}"
        frame = frame.f_back
    return "the standard library"
