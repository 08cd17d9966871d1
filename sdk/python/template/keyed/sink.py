"""A keyed sink. It stores each record under its id, so a replay overwrites the first copy."""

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
class Folder(weir.Keyed):
    """Writes each record to a file, which is named after the record's id."""

    name = "my-sink"
    needs = (weir.Need.folder("It writes files into `directory`."),)

    def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
        self.folder = Path(config.directory)
        if not self.folder.is_dir():
            grant = f"grant: {{ folders: {{ {json.dumps(config.directory)}: ./out }} }}"
            raise weir.Refused(f"there is no folder {config.directory}; add `{grant}` to the sink")
        # Each record costs a sync, and a batch must end within the call limit.
        return weir.Profile(f"folder:{config.directory}", max_batch_records=1000, gaps=True)

    def put(self, batch: weir.Batch) -> weir.Rejections:
        rejections = []
        for record in batch:
            if record.value is None or b"\n" in record.value:
                rejections.append(record.rejection("the value is null or holds a line feed"))
            else:
                self.store(f"{record.hash}.jsonl", record.value + b"\n")
        self.sync_folder()
        return rejections

    def store(self, name: str, content: bytes) -> None:
        # Another instance may write the same record at the same time.
        hidden = self.folder / f".{name}.{os.urandom(8).hex()}"
        try:
            with hidden.open("xb") as file:
                file.write(content)
                file.flush()
                os.fsync(file.fileno())
            hidden.replace(self.folder / name)
        except OSError:
            hidden.unlink(missing_ok=True)
            raise

    def sync_folder(self) -> None:
        folder = os.open(self.folder, os.O_RDONLY)
        try:
            os.fsync(folder)
        finally:
            os.close(folder)
