"""A sink for changes. It keeps a copy of a table, by upserts and deletes."""

import json
import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

# Import everything up here: the plugin holds only the modules that its build has loaded.
import weir


@dataclass
class Config:
    """The SDK adds the key `deleted`."""

    directory: Annotated[str, "The folder for the rows, as `grant.folders` names it."]


@weir.export
class Folder(weir.Changes):
    """Keeps a copy of a table, with a file for each row."""

    name = "my-sink"
    needs = (weir.Need.folder("It writes files into `directory`."),)

    def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
        self.folder = Path(config.directory)
        if not self.folder.is_dir():
            grant = f"grant: {{ folders: {{ {json.dumps(config.directory)}: ./out }} }}"
            raise weir.Refused(f"there is no folder {config.directory}; add `{grant}` to the sink")
        # Other instances write at the same time.
        self.hidden = self.folder / f".{os.urandom(8).hex()}.tmp"
        # Each row costs a sync, and a batch must end within the call limit.
        return weir.Profile(f"folder:{config.directory}", max_batch_records=1000)

    def upsert(self, changes: Sequence[weir.Change]) -> None:
        # If your target refuses a change, return `[weir.Rejection(its index in changes, "why")]`.
        for change in changes:
            with self.hidden.open("wb") as file:
                file.write(f"{change.json}\n".encode())
                file.flush()
                os.fsync(file.fileno())
            self.hidden.replace(self.file_of(change))
        self.sync_folder()

    def delete(self, changes: Sequence[weir.Change]) -> None:
        for change in changes:
            self.file_of(change).unlink(missing_ok=True)
        self.sync_folder()

    def file_of(self, change: weir.Change) -> Path:
        return self.folder / f"{change.key_hash}.jsonl"

    def sync_folder(self) -> None:
        folder = os.open(self.folder, os.O_RDONLY)
        try:
            os.fsync(folder)
        finally:
            os.close(folder)
