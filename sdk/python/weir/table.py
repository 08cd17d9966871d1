"""The pattern for tables. The host checks each value, and plans the changes of the table.

`wit/table` has the exact rules.
"""

from abc import abstractmethod
from collections.abc import Iterable, Sequence
from dataclasses import KW_ONLY, dataclass
from enum import Enum, auto
from typing import final

from .batch import Batch
from .contract import Rejections
from .errors import Broken
from .rows import Column, DataType, Fill, Kind, Rows, Values
from .sink import Sink

__all__ = [
    "Action",
    "Change",
    "Column",
    "DataType",
    "Definition",
    "Fill",
    "Kind",
    "Rows",
    "Table",
    "TextRow",
    "Values",
]

type TextRow = Sequence[str | None]
"""The target's own text for each value of a row. Bytes are hexadecimal, and times are ISO 8601."""


@dataclass(frozen=True)
class Definition:
    """A table, and what the sink can do with it. A table without columns does not exist."""

    name: str
    """The table's name as a statement writes it. Messages show it, too."""
    columns: Sequence[Column] = ()
    key: Sequence[str] = ()
    """The columns of the primary key, in its order."""
    time_zone: str = ""
    """The zone in which the target reads a time without an offset, if that is known."""
    max_name_bytes: int = 0
    """The most bytes in a column's name. 0 is no limit."""
    _: KW_ONLY
    upserts: bool = False
    """Promises that `write` applies `Rows.key`, `version`, `updated` and `deletes`."""
    takes_json: bool = False
    """Asks for `Rows.json` in place of the columns' values."""


class Action(Enum):
    """What a `Change` does."""

    CREATE = auto()
    """Creates the table with `columns` and `key`."""
    ADD_COLUMN = auto()
    """Adds `column`. Stored and later rows get `default`, unless that is `None`."""
    CHANGE_TYPE = auto()
    """Gives `column` its new type, and casts its stored values."""
    ALLOW_NULL = auto()
    """Lets `column` hold NULL."""
    RENAME_COLUMN = auto()
    """Renames `column` to `new_name`."""
    MOVE_ASIDE = auto()
    """Renames the table, by adding `new_name` to its name."""
    TRUNCATE = auto()
    """Removes all rows."""


@dataclass(frozen=True)
class Change:
    """A change of the table that the host has planned."""

    action: Action
    columns: Sequence[Column] = ()
    key: Sequence[str] = ()
    new_name: str = ""
    default: str | None = None
    """The value as text, which the sink must quote."""
    standard_sql: str = ""
    """The change as a statement in standard SQL, with column names in double quotes."""

    @property
    def column(self) -> Column:
        """The column of a change that has only one."""
        return self.columns[0]


class Table(Sink):
    """A transactional sink for a table. It implements `write` in place of `invoke`.

    The host adds the options for tables, such as `key` and `create`, to the sink's config.
    """

    @abstractmethod
    def read_table(self) -> Definition:
        """Reads the table's definition, also if it does not exist. No transaction is open."""

    @abstractmethod
    def choose_type(self, wanted: DataType, is_key: bool) -> tuple[str, DataType]:
        """Returns the SQL type for a new column, and what that type holds."""

    def statement(self, change: Change) -> str | None:
        """Writes a change in the target's dialect, or returns `None` if it cannot be made."""
        return change.standard_sql

    @abstractmethod
    def execute(self, statement: str) -> None:
        """Runs a result of `statement`, at once and durably."""

    @abstractmethod
    def write(self, label: str, rows: Rows) -> Rejections:
        """Writes checked rows into the open transaction. An error ends the transaction."""

    @abstractmethod
    def read_rows(self, columns: Sequence[str]) -> Iterable[TextRow]:
        """Reads these columns of all committed rows back, in any order. It may be a generator."""

    @final
    def invoke(self, label: str, batch: Batch) -> Rejections:
        raise Broken("a table sink gets rows, and no records")
