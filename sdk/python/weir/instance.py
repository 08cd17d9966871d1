"""A sink as the host calls it. It refuses calls in a wrong order, and explains failures."""

from collections.abc import Callable, Iterator, Sequence, Sized
from contextlib import contextmanager

from .batch import Batch
from .config import Shape
from .contract import (
    Format,
    Prepared,
    Profile,
    Rejection,
    Rejections,
    Role,
    Setup,
    Transaction,
    Verdict,
)
from .deferred import Deferred, Part, join
from .errors import Broken, Error
from .failure import explain
from .sink import Plugin, Sink, check_rejections
from .table import Change, DataType, Definition, Rows, Table, TextRow
from .tasks import Watcher

# A page of `read_rows` ends once it has this many characters and values.
PAGE_SIZE = 1 << 20


class Opened[S: Plugin]:
    """An open sink. Each method raises only `Error`, with the original exception as its cause."""

    def __init__(self, sink: type[S], shape: Shape, config: object, setup: Setup) -> None:
        self._class = sink
        self._role = setup.role
        self._watcher = Watcher(sink)
        with self._explained():
            self.sink = sink()
            if isinstance(config, dict):
                added = {key: config[key] for key in sink._added_keys() if key in config}
                config = {key: value for key, value in config.items() if key not in added}
                self.sink._take_added_keys(added, setup)
            profile = self.sink.open(shape.read(config, "config"), setup)
            self.profile = self.sink._adopt(_answer("open", profile, Profile))

    def _allow(self, call: str, *roles: Role) -> None:
        if self._role not in roles:
            raise Broken(f"{call} in a {self._role.name.lower()}")

    @contextmanager
    def _explained(self) -> Iterator[None]:
        try:
            with self._watcher.call():
                yield
        except Error:
            raise
        except (Exception, SystemExit) as exception:
            raise explain(exception, self._class) from exception


class DeferredInstance(Opened[Deferred]):
    """An open sink that sends parts."""

    def send(
        self,
        key: str,
        format: Format,
        columns: Sequence[str],
        runs: Sequence[Batch],
        sent_before_s: int | None = None,
    ) -> None:
        """Joins the runs into one part."""
        self._allow("send", Role.WRITER, Role.COMMITTER)
        if not any(runs):
            return
        send: Callable[[str, Part], object] = self.sink.send
        with self._explained():
            result = send(key, join(runs, format, columns, sent_before_s))
        # A generator or a coroutine has sent nothing yet, and rejections would go unnoticed.
        if result is not None:
            raise Broken(
                f"`send` must return None, not {type(result).__name__}. It cannot be async or "
                "reject single records; raise weir.BadData to refuse the whole part"
            )


class Instance(Opened[Sink]):
    """An open sink with transactions."""

    _open: str | None = None
    _failed: tuple[str, Error] | None = None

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
        return self._write(label, batch, lambda: self.sink.invoke(label, batch))

    def _write(self, label: str, batch: Sized, call: Callable[[], Rejections]) -> list[Rejection]:
        self._take("invoke", label)
        try:
            with self._explained():
                rejections = check_rejections(call(), batch)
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

    def commit_all(self, decided: Sequence[tuple[Transaction, bytes]]) -> list[Verdict]:
        """Works in the same roles as `commit`."""
        self._allow("commit_all", Role.WRITER, Role.COMMITTER)
        with self._explained():
            return [_answer("commit_all", each, Verdict) for each in self.sink.commit_all(decided)]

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


class TableInstance(Instance):
    """An open table sink."""

    sink: Table
    _unread: Iterator[TextRow] = iter(())

    def read_table(self) -> Definition:
        with self._explained():
            return _answer("read_table", self.sink.read_table(), Definition)

    def choose_type(self, wanted: DataType, is_key: bool) -> tuple[str, DataType]:
        with self._explained():
            sql_type, held = self.sink.choose_type(wanted, is_key)
            return sql_type, _answer("choose_type", held, DataType)

    def statement(self, change: Change) -> str | None:
        with self._explained():
            return self.sink.statement(change)

    def execute(self, statement: str) -> None:
        with self._explained():
            self.sink.execute(statement)

    def write(self, label: str, rows: Rows) -> list[Rejection]:
        """It takes the place of `invoke`."""
        return self._write(label, rows, lambda: self.sink.write(label, rows))

    def read_rows(self, columns: Sequence[str], page: int) -> list[TextRow]:
        """Page 0 starts anew. A page without rows is the end."""
        with self._explained():
            if page == 0:
                self._unread = iter(self.sink.read_rows(columns))
            rows, size = [], 0
            for row in self._unread:
                if not all(value is None or isinstance(value, str) for value in row):
                    raise Broken("each value from `read_rows` must be a str or None")
                rows.append(row)
                size += sum(len(value or "") + 8 for value in row)
                if size >= PAGE_SIZE:
                    break
            return rows


def _answer[T](call: str, value: T, kind: type[T]) -> T:
    if not isinstance(value, kind):
        raise Broken(f"`{call}` must return a weir.{kind.__name__}, not {type(value).__name__}")
    return value
