"""A staged sink. It hides each transaction's records, and shows them in one atomic step."""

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
class Folder(weir.Staged):
    """Writes each transaction to a file, with one record on each line."""

    name = "my-sink"
    needs = (weir.Need.folder("It writes files into `directory`."),)

    def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
        self.folder = Path(config.directory)
        if not self.folder.is_dir():
            grant = f"grant: {{ folders: {{ {json.dumps(config.directory)}: ./out }} }}"
            raise weir.Refused(f"there is no folder {config.directory}; add `{grant}` to the sink")
        return weir.Profile(f"folder:{config.directory}", gaps=True)

    def stage(self, label: str, batch: weir.Batch) -> weir.Rejections:
        rejections = []
        with self.hidden(label).open("ab", buffering=1 << 16) as file:
            for record in batch:
                if record.value is None or b"\n" in record.value:
                    rejections.append(record.rejection("the value is null or holds a line feed"))
                else:
                    file.write(record.value + b"\n")
            file.flush()
            os.fsync(file.fileno())
        self.sync_folder()
        return rejections

    def staged(self, label: str) -> int:
        count = 0
        with contextlib.suppress(FileNotFoundError), self.hidden(label).open("rb") as file:
            while block := file.read(1 << 16):
                count += block.count(b"\n")
        return count

    def settle(self, label: str, outcome: weir.Outcome) -> None:
        if outcome == "commit" and not self.outcome(label):
            with contextlib.suppress(FileNotFoundError):
                self.hidden(label).rename(self.note(label, "commit"))
        if not self.outcome(label):
            # Appending keeps a file that another committer has just made visible.
            self.note(label, outcome).open("ab").close()
        self.hidden(label).unlink(missing_ok=True)
        self.sync_folder()

    def outcome(self, label: str) -> str | None:
        for outcome in ("commit", "abort"):
            with contextlib.suppress(FileNotFoundError):
                self.note(label, outcome).stat()
                return outcome
        return None

    def hidden(self, label: str) -> Path:
        return self.folder / f".{label}.staged"

    def note(self, label: str, outcome: str) -> Path:
        """The visible file is also the note of its commit."""
        return self.folder / (f"{label}.jsonl" if outcome == "commit" else f".{label}.aborted")

    def sync_folder(self) -> None:
        folder = os.open(self.folder, os.O_RDONLY)
        try:
            os.fsync(folder)
        finally:
            os.close(folder)
