"""A sink as the host calls it. It refuses calls in a wrong order, and explains failures."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TypeVar

from .batch import Batch
from .config import Shape
from .contract import Prepared, Profile, Rejection, Role, Setup, Transaction, Verdict
from .errors import Broken, Error
from .failure import explain
from .sink import Sink, check_rejections

T = TypeVar("T")


class Instance:
    """An open sink. Each method raises only `Error`, with the original exception as its cause."""

    def __init__(self, sink: type[Sink], shape: Shape, config: object, setup: Setup) -> None:
        self._class = sink
        self._role = setup.role
        self._open: str | None = None
        self._failed: tuple[str, Error] | None = None
        with self._explained():
            self.sink = sink()
            profile = self.sink.open(shape.read(config, "config"), setup)
            self.profile = self.sink._adopt(_answer("open", profile, Profile))

    def begin(self, transaction: Transaction) -> None:
        """Needs a writer without an open transaction."""
        self._allow("begin", Role.WRITER)
        if self._open is not None:
            raise Broken(f"begin of {transaction.label} while {self._open} is open")
        with self._explained():
            self.sink.begin(transaction)
        self._open = transaction.label

    def invoke(self, label: str, batch: Batch) -> list[Rejection]:
        """An error ends the transaction, because an unknown part of the batch was written."""
        self._take("invoke", label)
        try:
            with self._explained():
                rejections = check_rejections(self.sink.invoke(label, batch), batch)
        except Error as error:
            self._failed = label, error
            raise
        self._open = label
        return rejections

    def precommit(self, label: str) -> Prepared:
        """Repeats the error of a failed `invoke`."""
        self._take("precommit", label)
        with self._explained():
            return _answer("precommit", self.sink.precommit(label), Prepared)

    def commit(self, transaction: Transaction, handle: bytes) -> Verdict:
        """Works in a writer too, so that a test needs only one instance."""
        self._allow("commit", Role.WRITER, Role.COMMITTER)
        with self._explained():
            return _answer("commit", self.sink.commit(transaction, handle), Verdict)

    def abort(self, transaction: Transaction) -> None:
        """Ends the transaction first, if it is open here."""
        self._allow("abort", Role.WRITER, Role.COMMITTER)
        if self._open == transaction.label:
            self._open = None
        with self._explained():
            self.sink.abort(transaction)

    def _take(self, call: str, label: str) -> None:
        if self._open == label:
            self._open = None
        elif self._failed and self._failed[0] == label:
            raise self._failed[1]
        else:
            raise Broken(f"{call} of {label}, which is not open")

    def _allow(self, call: str, *roles: Role) -> None:
        if self._role not in roles:
            raise Broken(f"{call} in a {self._role.name.lower()}")

    @contextmanager
    def _explained(self) -> Iterator[None]:
        try:
            yield
        except Error:
            raise
        except (Exception, SystemExit) as exception:
            raise explain(exception, self._class) from exception


def _answer(call: str, value: T, kind: type[T]) -> T:
    if not isinstance(value, kind):
        raise Broken(f"`{call}` must return a weir.{kind.__name__}, not {type(value).__name__}")
    return value
