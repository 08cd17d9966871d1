"""The five kinds of error. The kind says who must act. Keep credentials out of messages."""

from typing import ClassVar


class Error(Exception):
    """The base of the five kinds.

    `code` is the target's own, such as a SQLSTATE or an HTTP status. A `retry_after_ms` of 0 leaves
    the time of a retry to the host.
    """

    kind: ClassVar[str] = "BROKEN"

    def __init__(self, message: object, *, code: str | int = "", retry_after_ms: int = 0) -> None:
        super().__init__(str(message))
        self.code = str(code)
        self.retry_after_ms = int(retry_after_ms)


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
