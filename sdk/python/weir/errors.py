"""The five kinds of error. The kind says who must act. Keep credentials out of messages."""

from enum import Enum, auto
from typing import ClassVar


class Cause(Enum):
    """What a sink knows beyond the kind of an error. `wit/` says what the host does then."""

    LOCK_CONFLICT = auto()
    EPOCH_TOO_LARGE = auto()
    NEW_COLUMNS = auto()
    ANSWER_LOST = auto()
    STORED_NOTHING = auto()
    PARTLY_STORED = auto()
    UNKNOWN = auto()
    """The target may hold the part of this `send`, and may have forgotten its key."""
    DATA_LOST = auto()
    """Records that the target has confirmed are gone."""


class Error(Exception):
    """The base of the five kinds.

    `code` is the target's own, such as a SQLSTATE or an HTTP status. A `retry_after_ms` of 0 leaves
    the time of a retry to the host. The `cause` survives `raise ... from error`.
    """

    kind: ClassVar[str] = "BROKEN"

    def __init__(
        self,
        message: object,
        *,
        code: str | int = "",
        retry_after_ms: int = 0,
        cause: Cause | None = None,
    ) -> None:
        super().__init__(str(message))
        self.code = str(code)
        self.retry_after_ms = int(retry_after_ms)
        self.known_cause = None if cause is None else Cause(cause)


def cause_of(exception: BaseException | None) -> Cause | None:
    """Follows only `from`. An exception that merely arose in a handler is another failure."""
    seen = set()
    while exception is not None and id(exception) not in seen:
        if isinstance(cause := getattr(exception, "known_cause", None), Cause):
            return cause
        seen.add(id(exception))
        exception = exception.__cause__
    return None


class Unavailable(Error):
    """The target is unreachable or temporarily failing. The host retries."""

    kind = "UNAVAILABLE"


class Refused(Error):
    """The operator must change the config, the credentials, a grant or the target."""

    kind = "REFUSED"


class BadData(Error):
    """Some of the transaction's records are invalid, and the target does not say which."""

    kind = "BAD_DATA"


class Conflict(Error):
    """`begin` found the label taken, or `abort` found it committed."""

    kind = "CONFLICT"


class Broken(Error):
    """The plugin or its caller has a bug."""

    kind = "BROKEN"
