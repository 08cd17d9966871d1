"""The values of the contract. The WIT files in `wit/` have the exact rules."""

from collections.abc import Iterable, Sequence
from dataclasses import KW_ONLY, dataclass, field
from enum import Enum, auto
from typing import Self


class Role(Enum):
    """The calls that follow `open`. A probe gets none, and only checks the target."""

    WRITER = auto()
    COMMITTER = auto()
    PROBE = auto()


class Format(Enum):
    """What each value holds: any bytes, text, one JSON value, or one CSV row."""

    OPAQUE = auto()
    LINES = auto()
    JSON = auto()
    CSV = auto()


class Framing(Enum):
    """With `LINE_FEED`, each value in a batch's bytes ends in its only line feed."""

    BARE = auto()
    LINE_FEED = auto()


class Guarantee(Enum):
    """The best delivery that a sink can give."""

    EXACTLY_ONCE = auto()
    IDEMPOTENT = auto()
    AT_LEAST_ONCE = auto()


class Verdict(Enum):
    """The answer of `commit`. A `LOST` transaction was never visible, and never can be."""

    COMMITTED = auto()
    ALREADY_COMMITTED = auto()
    LOST = auto()
    UNKNOWN = auto()


@dataclass(frozen=True)
class Need:
    """An interface that the sink depends on. The host shows `why` if a grant is missing."""

    name: str
    why: str

    @classmethod
    def tcp(cls, why: str) -> Self:
        """`grant.tcp`, for `socket`, `ssl` and `http.client`."""
        return cls("wasi:sockets/tcp", why)

    @classmethod
    def http(cls, why: str) -> Self:
        """`grant.http`, for `urllib.request`."""
        return cls("wasi:http/outgoing-handler", why)

    @classmethod
    def folder(cls, why: str) -> Self:
        """`grant.folders`, for files."""
        return cls("wasi:filesystem/preopens", why)

    @classmethod
    def ordered_epochs(cls, why: str) -> Self:
        """A lane's next epoch gets no batch until the previous `precommit` has returned."""
        return cls("weir:sink/ordered-epochs", why)


@dataclass(frozen=True, kw_only=True)
class Setup:
    """Where an instance works. The defaults serve tests."""

    pipeline: str = "test"
    sink: str = "test"
    lane: int = 0
    lanes: int = 1
    role: Role = Role.WRITER
    format: Format = Format.LINES
    columns: Sequence[str] = ()
    """The names in a CSV header. A committer gets none, and a probe also gets JSON keys."""
    call_limit_ms: int = 60_000
    """The host ends an instance whose call takes longer."""
    unordered: str = ""
    """Why the records of one key can arrive out of order. A sink that writes by key warns of it."""
    updates: bool = False
    """A record replaces the earlier one of its key, as in an updating query on Flink."""
    replay: bool = False
    """The records are dead letters that `weir replay` delivers, after later records."""


@dataclass(frozen=True)
class Profile:
    """What a configured sink asks for and promises."""

    target: str
    """Names the place that is written to, without credentials. Keep it stable."""
    _: KW_ONLY
    keys: bool = False
    timestamps: bool = False
    headers: bool = False
    ends: bool = False
    """Fills `Batch.column.ends` under any framing. `Batch.values` is faster without them."""
    max_batch_bytes: int = 0
    """0 leaves it to the host. A longer record comes all the same, in a batch of its own."""
    max_batch_records: int = 0
    """0 leaves it to the host."""
    prepared_lifetime_s: int | None = None
    """How long the target keeps a prepared transaction. `None` is for ever."""
    settle_ms: int | None = None
    """How long a sent request can take effect. By default 1000 for `Staged` and `Changes`."""
    also_known_as: Sequence[str] = ()
    """Other values of `target` for the same place."""
    labels_kept_s: int | None = None
    """How long the target remembers an ended transaction, at least. `None` is for ever."""
    gaps: bool = False
    """Lets a batch span gaps and tombstones. Then use `Batch.number`, never `first + index`."""
    joint_commit: bool = False
    """Lets the host call `Sink.commit_all`."""
    max_transaction_records: int = 0
    """The host ends an epoch before a transaction has more. 0 is no bound."""
    max_transaction_bytes: int = 0
    """The same for the bytes of their values."""
    max_part_bytes: int = 0
    """For a deferred sink: parts of up to 64 MiB. It takes the place of `max_batch_bytes`."""


@dataclass(frozen=True)
class Transaction:
    """One lane's writes in one epoch. The label matches `[a-z0-9-]{1,64}`, and is used once."""

    label: str
    epoch: int = 0
    repair: bool = field(default=False, compare=False, repr=False)
    """In `begin`: it replaces a lost transaction. To reject a record then stops the pipeline."""


@dataclass(frozen=True)
class Rejection:
    """A record that the target can never take, by its index in the batch."""

    index: int
    reason: str


type Rejections = Iterable[Rejection] | None
"""A method can return its rejections, yield them, or return nothing."""


@dataclass(frozen=True)
class Prepared:
    """The answer of `precommit`."""

    handle: bytes = b""
    """All that another process needs for the commit, besides the label. At most 64 KiB."""
    records: int | None = None
    """How many records the target holds. The host compares it with its own count."""
