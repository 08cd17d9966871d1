"""Sinks for targets that take an idempotency key."""

from abc import abstractmethod
from bisect import bisect_right
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import accumulate

from .batch import Batch, Column, Headers
from .contract import Format, Framing
from .sink import Plugin


@dataclass(frozen=True, repr=False, kw_only=True)
class Part(Batch):
    """The records that a deferred sink sends under one key.

    They may span splits and gaps, so `split` and `first` describe only the first record.
    """

    runs: Sequence[Batch]
    """The same records, as one batch for each run of consecutive ones."""
    format: Format
    columns: Sequence[str]
    """The names in a CSV header."""
    sent_before_s: int | None = None
    """The longest time since an earlier call can have stored it. See `Cause.UNKNOWN`."""

    def number(self, index: int) -> int:
        """A record's number in its split."""
        run = bisect_right(self._starts, index) - 1
        return self.runs[run].number(index - self._starts[run])

    def id(self, index: int) -> str:
        """`SPLIT:NUMBER`, which names a record for ever, however often it is replayed."""
        run = bisect_right(self._starts, index) - 1
        return self.runs[run].id(index - self._starts[run])

    @cached_property
    def _starts(self) -> list[int]:
        return _offsets(map(len, self.runs))


class Deferred(Plugin):
    """Delivers exactly once, as long as the target ignores a repeated key.

    The project's Makefile needs `PATTERN := deferred`. In the profile, `max_batch_records` and
    `max_batch_bytes` limit a part, and `labels_kept_s` is the lifetime of keys.
    """

    @abstractmethod
    def send(self, key: str, part: Part) -> None:
        """Returns only when the target holds the whole part durably. The key is a UUID.

        Any instance may repeat the call, so its bytes must depend only on the arguments and the
        config. A part is never empty. Raise `BadData` if the target will never take it.
        """


def join(
    runs: Sequence[Batch], format: Format, columns: Sequence[str], sent_before_s: int | None = None
) -> Part:
    """Needs at least one run. The part has line-feed framing only if every run has it."""
    is_text = all(run.framing is Framing.LINE_FEED for run in runs)
    starts = _offsets(map(len, runs))
    values = [run.column if is_text else _bare(run) for run in runs]
    keys = [run.key_column for run in runs if run.key_column]
    times = [time for run in runs for time in run.timestamp_column or ()]
    headers = [run.header_columns for run in runs if run.header_columns]
    return Part(
        runs[0].split,
        runs[0].first,
        sum(map(len, runs)),
        Framing.LINE_FEED if is_text else Framing.BARE,
        _join_columns(values, starts),
        _join_columns(keys, starts) if keys else None,
        times or None,
        _join_headers(headers) if headers else None,
        runs=runs,
        format=format,
        columns=columns,
        sent_before_s=sent_before_s,
    )


def _bare(run: Batch) -> Column:
    return run.column if run.framing is Framing.BARE else Column.of(run.values)


def _join_headers(headers: list[Headers]) -> Headers:
    starts = _offsets(len(each.names.ends) for each in headers)
    return Headers(
        _shifted([each.ends for each in headers], starts),
        _join_columns([each.names for each in headers], starts),
        _join_columns([each.values for each in headers], starts),
    )


def _join_columns(columns: list[Column], starts: list[int]) -> Column:
    """`starts` has the index of each column's first value in the result."""
    data = [column.data for column in columns]
    ends = _shifted([column.ends for column in columns], _offsets(map(len, data)))
    return Column(b"".join(data), ends, _shifted([column.absent for column in columns], starts))


def _shifted(lists: list[Sequence[int]], offsets: list[int]) -> list[int]:
    pairs = zip(lists, offsets, strict=True)
    return [number + offset for numbers, offset in pairs for number in numbers]


def _offsets(sizes: Iterable[int]) -> list[int]:
    """Where each piece begins, if pieces of these sizes lie back to back."""
    return [0, *accumulate(sizes)][:-1]
