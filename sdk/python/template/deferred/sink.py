"""A deferred sink. It stores each part under its key, so a repeat changes nothing."""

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
class Folder(weir.Deferred):
    """Writes each part to a file, which is named after the part's key."""

    name = "my-sink"
    needs = (weir.Need.folder("It writes files into `directory`."),)

    def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
        self.folder = Path(config.directory)
        if not self.folder.is_dir():
            grant = f"grant: {{ folders: {{ {json.dumps(config.directory)}: ./out }} }}"
            raise weir.Refused(f"there is no folder {config.directory}; add `{grant}` to the sink")
        # The limits of a batch are those of a part.
        return weir.Profile(f"folder:{config.directory}", max_batch_records=1000)

    def send(self, key: str, part: weir.Part) -> None:
        lines = []
        for record in part:
            if record.value is None or b"\n" in record.value:
                raise weir.BadData(f"the value of {record.id} is null or holds a line feed")
            lines.append(record.value + b"\n")
        # Another instance may send the same part at the same time.
        hidden = self.folder / f".{key}.{os.urandom(8).hex()}"
        try:
            hidden.write_bytes(b"".join(lines))
            sync(hidden)
            hidden.replace(self.folder / f"{key}.jsonl")
        finally:
            hidden.unlink(missing_ok=True)
        sync(self.folder)


def sync(path: Path) -> None:
    """Makes a file's contents, or the names in a folder, durable."""
    descriptor = os.open(path, os.O_RDONLY if path.is_dir() else os.O_WRONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
