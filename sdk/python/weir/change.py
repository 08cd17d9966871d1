"""A change, and its values by their types. No integer passes through a float."""

import hashlib
import json
import math
import re
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NoReturn

MAX_DEPTH = 128
NUMBER = re.compile(r"-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?")
INTEGER = re.compile(r"(-?(?:0|[1-9][0-9]{0,18}))(?:\.0+)?")
NO_NUMBERS = ("NaN", "Infinity", "-Infinity")
BOOLEANS = {"true": True, "t": True, "1": True, "false": False, "f": False, "0": False}
SINGLE = {"boolean", "int", "long", "float", "double", "decimal", "string", "uuid", "bytes"}
NESTED = {"list": list, "map": dict, "struct": dict}


@dataclass(frozen=True)
class Change:
    """An upsert or a delete.

    A value is `None`, a `bool`, `int`, `float`, `str`, `list` or `dict`. Decimals, times, UUIDs and
    bytes are text, and so is a number that fits neither 64 bits nor a float.
    """

    key: dict[str, Any]
    """The columns of the key."""
    key_text: str
    """The key as one text. Several columns are sorted by name, and joined by commas."""
    version: int | None
    """Only if the config has `version`."""
    row: dict[str, Any]
    """All fields but the mark of deletes. A delete has only its key."""
    _written: dict[str, Any]

    @cached_property
    def json(self) -> str:
        """The row as one line of JSON, with every digit."""
        return _spell(self._written)

    @property
    def key_hash(self) -> str:
        """The SHA-256 of `key_text`, as 64 hex digits."""
        return hashlib.sha256(self.key_text.encode()).hexdigest()


class Number(str):
    """A number of JSON, as it is written."""

    __slots__ = ()


def _no_constant(word: str) -> NoReturn:
    raise ValueError(word)


_DECODER = json.JSONDecoder(parse_int=Number, parse_float=Number, parse_constant=_no_constant)
_QUOTE = json.JSONEncoder(ensure_ascii=False).encode


def parse(record: bytes) -> dict[str, Any] | None:
    """The fields of a JSON object, with each number as a `Number`."""
    try:
        fields = _DECODER.decode(record.decode())
        # These are the only records that can be too deep, or hold half a surrogate pair.
        if record.count(b"[") + record.count(b"{") > MAX_DEPTH or b"\\u" in record:
            _spell(fields).encode()
    except ValueError, RecursionError:
        return None
    return fields if isinstance(fields, dict) else None


def _spell(written: object, depth: int = 1) -> str:
    if not isinstance(written, list | dict):
        return written if isinstance(written, Number) else _QUOTE(written)
    if depth > MAX_DEPTH:
        raise ValueError("too deep")
    if isinstance(written, list):
        return f"[{','.join(_spell(item, depth + 1) for item in written)}]"
    members = (f"{_QUOTE(name)}:{_spell(item, depth + 1)}" for name, item in written.items())
    return f"{{{','.join(members)}}}"


def family(kind: str) -> str:
    """A type without its arguments, such as `list` for `list<int>`."""
    return kind.partition("<")[0].partition("(")[0]


def typed(kind: str, written: object) -> tuple[Any, Any]:
    """The value for a `family`, and the same in its spelling. Raises `ValueError` if unfit."""
    if written is None or kind not in SINGLE:
        if written is not None and not isinstance(written, NESTED.get(kind, object)):
            raise ValueError
        return _untyped(written), written
    if isinstance(written, list | dict):
        raise ValueError
    word = text(written)
    if kind == "boolean" and (truth := boolean(word)) is not None:
        return truth, truth
    if (
        kind in ("int", "long")
        and (whole := integer(word, 32 if kind == "int" else 64)) is not None
    ):
        return whole, Number(whole)
    if kind in ("float", "double") and word in NO_NUMBERS:
        return float(word), word
    if kind in ("float", "double") and (number := _float(word)) is not None:
        return number, Number(word)
    if kind == "uuid":
        return word.lower(), word.lower()
    is_decimal = kind == "decimal" and (word in NO_NUMBERS or NUMBER.fullmatch(word))
    if is_decimal or kind in ("string", "bytes"):
        return word, word
    raise ValueError


def _untyped(written: object) -> Any:
    if isinstance(written, Number):
        number = integer(written) if written.lstrip("-").isdigit() else _float(written)
        return str(written) if number is None else number
    if isinstance(written, list):
        return [_untyped(item) for item in written]
    if isinstance(written, dict):
        return {name: _untyped(item) for name, item in written.items()}
    return written


def text(written: object) -> str:
    """A string without its quotes, and any other value as it is written."""
    return str(written) if isinstance(written, str) else _spell(written)


def boolean(word: str) -> bool | None:
    return BOOLEANS.get(word.lower())


def integer(word: str, bits: int = 64) -> int | None:
    """Zeros may follow a point."""
    if not (found := INTEGER.fullmatch(word)):
        return None
    value, limit = int(found[1]), 1 << (bits - 1)
    return value if -limit <= value < limit else None


def _float(word: str) -> float | None:
    """Refuses an integer that would lose a digit. Zeros at its end may stand for any digits."""
    if not NUMBER.fullmatch(word) or not math.isfinite(value := float(word)):
        return None
    exact = None if "." in word else integer(word)
    zeros = len(word) - len(word.rstrip("0"))
    return value if exact is None or abs(int(value) - exact) < 10**zeros else None
