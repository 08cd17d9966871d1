"""Stores the state of each transaction as a file in a folder.

    files of a label    the transaction is
    neither             unknown here: never prepared, or aborted
    .<label>.count      prepared: durable, and invisible to readers that skip hidden files
    <label>.count       committed

A commit is one atomic rename, so a reader never sees both files or a partial file. A rename
survives a machine crash only after the folder is synced, so the sink syncs before it reports
success to the host.
"""

import os

from wit_world.imports.types import Verdict

import errors


class Folder:
    def __init__(self, path):
        """Fails when the folder is not granted, or is not a folder. Changes nothing."""
        if not os.path.exists(path):
            raise errors.refused(f"no folder {path} was granted; a grant looks like `grant: {{ folders: {{ {path}: ./counts }} }}`")
        if not os.path.isdir(path):
            raise errors.refused(f"{path} is not a folder")
        self.path = path

    def knows(self, label):
        """Whether the label is prepared or committed."""
        return os.path.exists(self._prepared(label)) or os.path.exists(self._committed(label))

    def prepare(self, label, content):
        """Makes the content durable and leaves it invisible."""
        # Mode "x": never overwrite a file that was already prepared under this label.
        with open(self._prepared(label), "xb") as file:
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
        self._sync()

    def commit(self, label, content):
        """Makes the prepared file visible if its content matches the handle. Safe to repeat, even
        from two processes at once, because only one rename succeeds."""
        if self._read(self._prepared(label)) not in (None, content):
            raise errors.broken(f"the handle is not the one of {label}")
        try:
            os.rename(self._prepared(label), self._committed(label))
            verdict = Verdict.COMMITTED
        except FileNotFoundError:
            found = self._read(self._committed(label))
            if found is None:
                return Verdict.UNKNOWN
            if found != content:
                raise errors.conflict(f"{label} was committed with another content")
            verdict = Verdict.ALREADY_COMMITTED
        # Sync even if already committed: the process that renamed it may have died before syncing.
        self._sync()
        return verdict

    def abort(self, label):
        """Removes the prepared file. Safe to repeat, and succeeds for an unknown label."""
        if os.path.exists(self._committed(label)):
            raise errors.conflict(f"{label} is committed")
        try:
            os.remove(self._prepared(label))
        except FileNotFoundError:
            return
        self._sync()

    def _read(self, path):
        """The content of a file, or None when there is none."""
        try:
            with open(path, "rb") as file:
                return file.read()
        except FileNotFoundError:
            return None

    def _prepared(self, label):
        return os.path.join(self.path, f".{label}.count")

    def _committed(self, label):
        return os.path.join(self.path, f"{label}.count")

    def _sync(self):
        folder = os.open(self.path, os.O_RDONLY)
        try:
            os.fsync(folder)
        finally:
            os.close(folder)
