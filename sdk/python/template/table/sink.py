"""A table in a folder. Weir checks the values, and decides which columns the table needs.

The file `.columns` has a line for each column, and each transaction is a file of JSON rows.
"""

import contextlib
import json
import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

# Import everything up here: the plugin holds only the modules that its build has loaded.
import weir
from weir.table import Action, Change, Column, DataType, Definition, Kind, Rows, TextRow

TYPES = {
    "boolean": DataType(Kind.BOOLEAN),
    "bigint": DataType(Kind.SIGNED, 64),
    "numeric": DataType(Kind.DECIMAL),
    "real": DataType(Kind.FLOAT),
    "double": DataType(Kind.DOUBLE),
    "date": DataType(Kind.DATE),
    "time": DataType(Kind.TIME, scale=6),
    "timestamp": DataType(Kind.LOCAL_TIMESTAMP, scale=6),
    "timestamptz": DataType(Kind.TIMESTAMP, scale=6),
    "text": DataType(Kind.TEXT),
}


@dataclass
class Config:
    directory: Annotated[str, "The folder for the files, as `grant.folders` names it."]


@weir.export
class Folder(weir.Table):
    """Appends rows to a table in a folder, exactly once."""

    name = "my-sink"
    needs = (weir.Need.folder("It writes files into `directory`."),)
    handle_formats = ("file-name/1",)

    def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
        self.folder = Path(config.directory)
        if not self.folder.is_dir():
            grant = f"grant: {{ folders: {{ {json.dumps(config.directory)}: ./out }} }}"
            raise weir.Refused(f"there is no folder {config.directory}; add `{grant}` to the sink")
        return weir.Profile(f"folder:{config.directory}")

    def read_table(self) -> Definition:
        lines = [line.split(" ", 1) for line in self.column_lines().split("\n") if line]
        columns = [Column(name, sql_type, TYPES[sql_type]) for sql_type, name in lines]
        # Without `takes_json`, `write` gets the values of each column as Python objects.
        return Definition(str(self.folder), columns, (), "UTC", 255, takes_json=True)

    def choose_type(self, wanted: DataType, is_key: bool) -> tuple[str, DataType]:
        name = next((name for name, held in TYPES.items() if held.kind is wanted.kind), "text")
        return name, TYPES[name]

    def statement(self, change: Change) -> str | None:
        """A SQL database can often run `change.standard_sql`. Here, a statement lists columns."""
        if change.action not in (Action.CREATE, Action.ADD_COLUMN) or change.default is not None:
            return None
        return "".join(f"{column.sql_type} {column.name}\n" for column in change.columns)

    def execute(self, statement: str) -> None:
        new = self.folder / f".{os.urandom(8).hex()}.tmp"
        new.write_bytes((self.column_lines() + statement).encode())
        sync(new)
        new.replace(self.folder / ".columns")
        sync(self.folder)

    def begin(self, transaction: weir.Transaction) -> None:
        label = transaction.label
        if exists(self.pending(label)) or exists(self.visible(label)):
            raise weir.Conflict(f"the label {label} is already in use")
        self.pending(label).touch()

    def write(self, label: str, rows: Rows) -> weir.Rejections:
        """Return a rejection for each row that your target refuses, as for a constraint."""
        # This mode fails if the file is gone, so a transaction cannot lose its earlier rows.
        with self.pending(label).open("r+b") as file:
            file.seek(0, os.SEEK_END)
            file.write(rows.json)
        return []

    def precommit(self, label: str) -> weir.Prepared:
        """After this call, a commit must be able to succeed, even after a crash."""
        sync(self.pending(label))
        sync(self.folder)
        return weir.Prepared(self.pending(label).name.encode())

    def commit(self, transaction: weir.Transaction, handle: bytes) -> weir.Verdict:
        """Weir may repeat this call, in any process, and in two processes at once."""
        label = transaction.label
        if handle != self.pending(label).name.encode():
            raise weir.Broken(f"the handle does not belong to the transaction {label}")
        try:
            self.pending(label).rename(self.visible(label))
            verdict = weir.Verdict.COMMITTED
        except FileNotFoundError:
            # Only the visible file proves a commit. Someone may have removed the pending file.
            if not exists(self.visible(label)):
                return weir.Verdict.UNKNOWN
            verdict = weir.Verdict.ALREADY_COMMITTED
        sync(self.folder)
        return verdict

    def abort(self, transaction: weir.Transaction) -> None:
        """Weir may repeat this call, and may make it for a transaction that never began."""
        self.pending(transaction.label).unlink(missing_ok=True)
        if exists(self.visible(transaction.label)):
            raise weir.Conflict(f"the transaction {transaction.label} is committed")
        sync(self.folder)

    def read_rows(self, columns: Sequence[str]) -> Iterator[TextRow]:
        for path in self.folder.glob("*.jsonl"):
            with path.open("rb") as file:
                for line in file:
                    row = json.loads(line, parse_int=str, parse_float=str)
                    values = (row.get(name) for name in columns)
                    yield [json.dumps(it) if isinstance(it, bool) else it for it in values]

    def column_lines(self) -> str:
        with contextlib.suppress(FileNotFoundError):
            return (self.folder / ".columns").read_bytes().decode()
        return ""

    def pending(self, label: str) -> Path:
        return self.folder / f".{label}.pending"

    def visible(self, label: str) -> Path:
        return self.folder / f"{label}.jsonl"


def exists(path: Path) -> bool:
    """Unlike `Path.exists`, it does not hide an I/O error."""
    with contextlib.suppress(FileNotFoundError):
        path.stat()
        return True
    return False


def sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
