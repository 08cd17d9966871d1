"""The checked rows that a table sink receives, and their columns."""

from array import array
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum, auto
from itertools import pairwise
from typing import Any
from uuid import UUID

from .contract import Rejection
from .errors import BadData


class Kind(Enum):
    """What a column holds. `OTHER` gets the field's text, which the target must judge."""

    OTHER = auto()
    BOOLEAN = auto()
    SIGNED = auto()
    UNSIGNED = auto()
    DECIMAL = auto()
    FLOAT = auto()
    DOUBLE = auto()
    TEXT = auto()
    BYTES = auto()
    UUID = auto()
    JSON = auto()
    DATE = auto()
    TIME = auto()
    LOCAL_TIMESTAMP = auto()
    TIMESTAMP = auto()


@dataclass(frozen=True)
class DataType:
    """The values that a column holds."""

    kind: Kind
    size: int = 0
    """The bits of an integer, the digits of a decimal, or the characters of text. For the last two,
    0 is no limit."""
    scale: int = 0
    """The digits after the point, of a decimal or of the seconds of a time."""


class Fill(Enum):
    """What a column gets in a new row that has no value for it."""

    NULL = auto()
    DEFAULT = auto()
    SEQUENCE = auto()
    GENERATED = auto()


@dataclass(frozen=True)
class Column:
    """A column of a table."""

    name: str
    sql_type: str
    """The type as the target writes it in a statement."""
    data_type: DataType
    not_null: bool = False
    fill: Fill = Fill.NULL


EPOCH = datetime(1970, 1, 1)
EPOCH_IN_UTC = EPOCH.replace(tzinfo=UTC)
EPOCH_DAY = EPOCH.toordinal()
# The type code in `array` for each kind of fixed width.
TYPE_CODES = {
    Kind.SIGNED: "q",
    Kind.UNSIGNED: "Q",
    Kind.FLOAT: "f",
    Kind.DOUBLE: "d",
    Kind.DATE: "i",
    Kind.TIME: "q",
    Kind.LOCAL_TIMESTAMP: "q",
    Kind.TIMESTAMP: "q",
}
OBJECTS: dict[Kind, Callable[[Any], object]] = {
    Kind.DECIMAL: Decimal,
    Kind.UUID: UUID,
    Kind.DATE: lambda days: date.fromordinal(EPOCH_DAY + days),
    Kind.TIME: lambda micros: (EPOCH + timedelta(0, 0, micros)).time(),
    Kind.LOCAL_TIMESTAMP: lambda micros: EPOCH + timedelta(0, 0, micros),
    Kind.TIMESTAMP: lambda micros: EPOCH_IN_UTC + timedelta(0, 0, micros),
}


def bits(bitmap: bytes, count: int) -> list[bool]:
    """The first `count` bits of a bitmap in Arrow's order."""
    digits = format(int.from_bytes(bitmap, "little"), f"0{count}b")
    return [digit == "1" for digit in reversed(digits[-count:])]


def _cut_bits(bitmap: bytes, start: int, end: int) -> bytes:
    kept = int.from_bytes(bitmap, "little") >> start & ((1 << (end - start)) - 1)
    return kept.to_bytes((end - start + 7) // 8, "little")


@dataclass(frozen=True)
class Values:
    """The values of one column, in Arrow's buffers."""

    column: Column
    count: int
    validity: bytes
    offsets: Sequence[int]
    data: bytes

    def plain(self) -> list[Any]:
        """The values as `None`, `bool`, `int`, `float`, `str` or `bytes`.

        A date counts days since 1970, and the other times count microseconds.
        """
        kind, data = self.column.data_type.kind, self.data
        values: list[Any]
        if kind is Kind.BOOLEAN:
            values = bits(data, self.count)
        elif kind in TYPE_CODES:
            values = array(TYPE_CODES[kind], data).tolist()
        elif kind is Kind.BYTES:
            values = [data[start:end] for start, end in pairwise(self.offsets)]
        else:
            values = [data[start:end].decode() for start, end in pairwise(self.offsets)]
        if int.from_bytes(self.validity, "little").bit_count() == self.count:
            return values
        present = bits(self.validity, self.count)
        return [value if is_set else None for value, is_set in zip(values, present, strict=True)]

    def objects(self) -> list[Any]:
        """Like `plain`, with `Decimal`, `UUID`, `date`, `time` and `datetime`. JSON stays text."""
        if not (convert := OBJECTS.get(self.column.data_type.kind)):
            return self.plain()
        return [None if value is None else convert(value) for value in self.plain()]

    def _cut(self, start: int, end: int) -> Values:
        kind, data = self.column.data_type.kind, self.data
        if kind is Kind.BOOLEAN:
            data = _cut_bits(data, start, end)
        elif kind in TYPE_CODES:
            width = array(TYPE_CODES[kind]).itemsize
            data = data[start * width : end * width]
        validity = _cut_bits(self.validity, start, end)
        return Values(self.column, end - start, validity, self.offsets[start : end + 1], data)


@dataclass(frozen=True)
class Rows:
    """Checked rows that fill the same columns. Iterate over it for a tuple of objects per row."""

    count: int
    values: Sequence[Values]
    json: bytes = b""
    """If the definition has `takes_json`: a line with a JSON object for each row."""
    key: Sequence[str] = ()
    """If empty, append the rows. Otherwise apply them in order, each to the row of its key."""
    version: str | None = None
    """Skip a row or a delete if the stored row has a greater value in this column."""
    updated: Sequence[str] = ()
    """The columns to set in a stored row. One that is not among `columns` gets its default."""
    delete_bitmap: bytes = b""

    @property
    def columns(self) -> list[Column]:
        """The columns that these rows fill. In a new row, the others get their defaults."""
        return [values.column for values in self.values]

    @property
    def deletes(self) -> list[bool]:
        """For each row, whether it is a delete. A delete has only its key and its version."""
        return bits(self.delete_bitmap, self.count)

    def isolate(self, attempt: Callable[[Rows], object]) -> list[Rejection]:
        """Writes these rows through `attempt`, for a target that refuses many rows for one.

        If `attempt` raises `BadData`, it must have written nothing. Each half of its rows is then
        tried again, in order. Returns the rows that fail alone.
        """
        try:
            attempt(self)
        except BadData as error:
            if self.count == 1:
                return [Rejection(0, str(error))]
        else:
            return []
        middle = self.count // 2
        first = self._cut(0, middle).isolate(attempt)
        second = self._cut(middle, self.count).isolate(attempt)
        return first + [Rejection(middle + each.index, each.reason) for each in second]

    def _cut(self, start: int, end: int) -> Rows:
        return replace(
            self,
            count=end - start,
            values=[values._cut(start, end) for values in self.values],
            json=b"".join(self.json.splitlines(keepends=True)[start:end]),
            delete_bitmap=_cut_bits(self.delete_bitmap, start, end),
        )

    def __len__(self) -> int:
        return self.count

    def __iter__(self) -> Iterator[tuple[Any, ...]]:
        return zip(*(values.objects() for values in self.values), strict=True)
