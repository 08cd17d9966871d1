"""Reads records from the contract's columns. A column is cut into values on first use."""

import hashlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import accumulate, pairwise, repeat
from typing import Self

from .contract import Framing, Rejection

UNKNOWN_TIME = -(2**63)
Header = tuple[bytes, bytes | None]


@dataclass(frozen=True)
class Column:
    """Values back to back, the end of each, and the indexes of null values."""

    data: bytes
    ends: Sequence[int]
    absent: Sequence[int]

    @classmethod
    def of(cls, values: Sequence[bytes | None], end: bytes = b"") -> Self:
        """Joins values, each followed by `end`. `None` is null."""
        cells = [(value or b"") + end for value in values]
        absent = [index for index, value in enumerate(values) if value is None]
        return cls(b"".join(cells), list(accumulate(map(len, cells))), absent)

    def cut(self, framing: Framing = Framing.BARE) -> list[bytes | None]:
        """Returns the values without the framing's line feeds. `None` is null."""
        data = self.data
        values: list[bytes | None]
        if framing is Framing.LINE_FEED:
            values = [*data.split(b"\n")]
            values.pop()
        else:
            values = [data[start:end] for start, end in pairwise((0, *self.ends))]
        for index in self.absent:
            values[index] = None
        return values


@dataclass(frozen=True)
class Headers:
    """The headers of all records. `ends` says where each record's entries end."""

    ends: Sequence[int]
    names: Column
    values: Column

    def cut(self) -> list[list[Header]]:
        """Returns each record's names and values."""
        names = (name or b"" for name in self.names.cut())
        entries = list(zip(names, self.values.cut(), strict=True))
        return [entries[start:end] for start, end in pairwise((0, *self.ends))]


@dataclass(frozen=True, repr=False)
class Batch:
    """Records of one split. Iterate over it, or use a list such as `values`."""

    split: str
    first: int
    """The number of the first record in its split."""
    count: int
    framing: Framing
    column: Column
    """The values as the host sent them. With line-feed framing, `column.data` is a text file."""
    key_column: Column | None = None
    timestamp_column: Sequence[int] | None = None
    header_columns: Headers | None = None
    numbers: Sequence[int] = ()
    """Each record's number, if the batch has gaps."""

    def __len__(self) -> int:
        return self.count

    def __iter__(self) -> Iterator[Record]:
        return map(Record, repeat(self), range(self.count), self.values)

    def __repr__(self) -> str:
        return f"<Batch of {self.count} records from {self.id(0)}>"

    @cached_property
    def values(self) -> list[bytes | None]:
        """Each value, without the framing's line feed. `None` is null."""
        return self.column.cut(self.framing)

    @cached_property
    def keys(self) -> list[bytes | None]:
        """Each key. `None` is null."""
        return _asked(self.key_column, "keys").cut()

    @cached_property
    def timestamps(self) -> list[int | None]:
        """Each record's milliseconds since 1970. `None` is unknown."""
        times = _asked(self.timestamp_column, "timestamps")
        return [None if time == UNKNOWN_TIME else time for time in times]

    @cached_property
    def headers(self) -> list[list[Header]]:
        """Each record's headers, as names and values. A name can repeat."""
        return _asked(self.header_columns, "headers").cut()

    def number(self, index: int) -> int:
        """A record's number in its split. Without `gaps` in the profile, it is `first + index`."""
        return self.numbers[index] if self.numbers else self.first + index

    def id(self, index: int) -> str:
        """`SPLIT:NUMBER`, which names a record for ever, however often it is replayed."""
        return f"{self.split}:{self.number(index)}"

    def hash(self, index: int) -> str:
        """The SHA-256 of the id, as 64 hex digits. An id can be long, and hold any character."""
        return hashlib.sha256(self.id(index).encode()).hexdigest()


@dataclass(slots=True)
class Record:
    """One record. `Batch` describes its properties."""

    batch: Batch
    index: int
    value: bytes | None

    @property
    def number(self) -> int:
        return self.batch.number(self.index)

    @property
    def id(self) -> str:
        return self.batch.id(self.index)

    @property
    def hash(self) -> str:
        return self.batch.hash(self.index)

    @property
    def key(self) -> bytes | None:
        return self.batch.keys[self.index]

    @property
    def timestamp(self) -> int | None:
        return self.batch.timestamps[self.index]

    @property
    def headers(self) -> list[Header]:
        return self.batch.headers[self.index]

    def rejection(self, reason: str) -> Rejection:
        """Return or yield the result, to say that the target can never take this record."""
        return Rejection(self.index, reason)


def _asked[T](column: T | None, name: str) -> T:
    if column is None:
        raise LookupError(f"the batch has no {name}; return `Profile(..., {name}=True)` from open")
    return column
