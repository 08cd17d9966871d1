"""Drives a sink under an ordinary Python, without a host.

sink = testing.Driver(MySink, {"directory": "/tmp/out"})
rejections = sink.deliver(testing.batch([b"one", b"two"]))
"""

import uuid
from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import accumulate

from . import loop, schema
from .batch import UNKNOWN_TIME, Batch, Column, Header, Headers
from .changes import Changes
from .contract import (
    Format,
    Framing,
    Prepared,
    Profile,
    Rejection,
    Role,
    Setup,
    Transaction,
    Verdict,
)
from .deferred import Deferred
from .description import describe
from .instance import DeferredInstance, Instance
from .sink import Sink

# As in a plugin, a call then fails if it leaves asyncio tasks behind.
loop.use(loop.WatchedLoop)


def batch(
    values: Sequence[bytes | None],
    *,
    split: str = "split",
    first: int = 0,
    keys: Sequence[bytes | None] | None = None,
    timestamps: Sequence[int | None] | None = None,
    headers: Sequence[Sequence[Header]] | None = None,
    framing: Framing = Framing.BARE,
    numbers: Sequence[int] = (),
) -> Batch:
    """Makes a batch. By default, the records have null keys, unknown times and no headers."""
    count = len(values)
    keys = [None] * count if keys is None else keys
    timestamps = [None] * count if timestamps is None else timestamps
    headers = [()] * count if headers is None else headers
    if not count == len(keys) == len(timestamps) == len(headers):
        raise ValueError("give keys, timestamps and headers for each value, or for none")
    end = b"\n" if framing is Framing.LINE_FEED else b""
    if end and any(end in value for value in values if value):
        raise ValueError("with line-feed framing, a value cannot hold a line feed")
    entries = [entry for record in headers for entry in record]
    return Batch(
        split,
        numbers[0] if numbers else first,
        count,
        framing,
        Column.of(values, end),
        Column.of(keys),
        [UNKNOWN_TIME if time is None else time for time in timestamps],
        Headers(
            list(accumulate(map(len, headers))),
            Column.of([name for name, _ in entries]),
            Column.of([value for _, value in entries]),
        ),
        numbers,
    )


def types(*columns: str) -> None:
    """Sets the columns of later batches, as a pipeline's `types` do: `types("id: long key")`."""
    schema.pretend(*map(_declared, columns))


def _declared(column: str) -> schema.Column:
    name, _, rest = column.partition(": ")
    words, flags = rest.split(" "), set()
    while words and words[-1] in ("key", "required"):
        flags.add(words.pop())
    return schema.Column(name, " ".join(words), required=bool(flags), key="key" in flags)


class Driver:
    """Opens a sink, and calls it as a host would. Failures are raised as `weir.Error`."""

    def __init__(
        self, sink: type[Sink], config: Mapping[str, object], setup: Setup | None = None
    ) -> None:
        setup = setup or (Setup(format=Format.JSON) if issubclass(sink, Changes) else Setup())
        self._instance = Instance(sink, describe(sink).config, dict(config), setup)
        self.sink = self._instance.sink
        self.profile = self._instance.profile

    def deliver(self, *batches: Batch) -> list[Rejection]:
        """Writes and commits one transaction under a new label. Returns all rejections."""
        label = str(uuid.uuid4())
        self.begin(label)
        rejections = [rejection for each in batches for rejection in self.invoke(label, each)]
        verdict = self.commit(label, self.precommit(label).handle)
        if verdict not in (Verdict.COMMITTED, Verdict.ALREADY_COMMITTED):
            raise AssertionError(f"the commit answered {verdict}")
        return rejections

    def prepare(self, label: str, *batches: Batch) -> bytes:
        """Calls `begin`, `invoke` and `precommit`. Returns the handle."""
        self.begin(label)
        for each in batches:
            self.invoke(label, each)
        return self.precommit(label).handle

    def begin(self, label: str, epoch: int = 0, *, repair: bool = False) -> None:
        self._instance.begin(Transaction(label, epoch, repair))

    def invoke(self, label: str, batch: Batch) -> list[Rejection]:
        """Like the host, it passes only the columns that the profile asks for."""
        return self._instance.invoke(label, _as_asked(batch, self.profile))

    def precommit(self, label: str) -> Prepared:
        return self._instance.precommit(label)

    def commit(self, label: str, handle: bytes, epoch: int = 0) -> Verdict:
        return self._instance.commit(Transaction(label, epoch), handle)

    def commit_all(self, handles: Mapping[str, bytes], epoch: int = 0) -> list[Verdict]:
        """Takes the handles by their labels."""
        decided = [(Transaction(label, epoch), handle) for label, handle in handles.items()]
        return self._instance.commit_all(decided)

    def abort(self, label: str, epoch: int = 0) -> None:
        self._instance.abort(Transaction(label, epoch))


class DeferredDriver:
    """Like `Driver`, for a deferred sink."""

    def __init__(
        self, sink: type[Deferred], config: Mapping[str, object], setup: Setup | None = None
    ) -> None:
        self._setup = setup or Setup(role=Role.COMMITTER)
        as_host = (
            replace(self._setup, columns=()) if self._setup.role is Role.COMMITTER else self._setup
        )
        self._instance = DeferredInstance(sink, describe(sink).config, dict(config), as_host)
        self.sink = self._instance.sink
        self.profile = self._instance.profile

    def send(self, key: str, *runs: Batch, sent_before_s: int | None = None) -> None:
        """Sends the batches as one part, with the format and the columns of the setup."""
        asked = [_as_asked(run, self.profile) for run in runs]
        self._instance.send(key, self._setup.format, self._setup.columns, asked, sent_before_s)


def _as_asked(batch: Batch, profile: Profile) -> Batch:
    has_ends = profile.ends or batch.framing is Framing.BARE
    return replace(
        batch,
        column=batch.column if has_ends else replace(batch.column, ends=()),
        key_column=batch.key_column if profile.keys else None,
        timestamp_column=batch.timestamp_column if profile.timestamps else None,
        header_columns=batch.header_columns if profile.headers else None,
    )
