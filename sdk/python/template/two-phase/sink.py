"""A two-phase commit: a transaction is a hidden file, and its commit renames that file."""

import contextlib
import json
import os
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

# Import everything up here: the plugin holds only the modules that its build has loaded.
import weir


@dataclass
class Config:
    directory: Annotated[str, "The folder for the files, as `grant.folders` names it."]


@weir.export
class Folder(weir.Sink):
    """Writes each transaction to a file, with one record on each line."""

    name = "my-sink"
    needs = (weir.Need.folder("It writes files into `directory`."),)
    handle_formats = ("file-name/1",)

    def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
        self.folder = Path(config.directory)
        if not self.folder.is_dir():
            grant = f"grant: {{ folders: {{ {json.dumps(config.directory)}: ./out }} }}"
            raise weir.Refused(f"there is no folder {config.directory}; add `{grant}` to the sink")
        return weir.Profile(f"folder:{config.directory}", gaps=True)

    def begin(self, transaction: weir.Transaction) -> None:
        label = transaction.label
        if exists(self.pending(label)) or exists(self.visible(label)):
            raise weir.Conflict(f"the label {label} is already in use")
        self.pending(label).touch()

    def invoke(self, label: str, batch: weir.Batch) -> weir.Rejections:
        rejections = []
        # This mode fails if the file is gone, so a transaction cannot lose its earlier batches.
        with self.pending(label).open("r+b", buffering=1 << 16) as file:
            file.seek(0, os.SEEK_END)
            for record in batch:
                if record.value is None or b"\n" in record.value:
                    rejections.append(record.rejection("the value is null or holds a line feed"))
                else:
                    file.write(record.value + b"\n")
        return rejections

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
