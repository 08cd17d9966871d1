"""The pattern for targets that can hide records, and show them in one atomic step.

All SDKs follow the same rules and write the same handle, so they can settle each other's
transactions.
"""

import re
from abc import abstractmethod
from dataclasses import replace
from typing import Literal, final

from .batch import Batch
from .contract import Prepared, Profile, Rejections, Transaction, Verdict
from .errors import Broken, Conflict, Refused, Unavailable
from .sink import Sink, check_rejections

type Outcome = Literal["commit", "abort"]
SETTLE_MS = 1000
HANDLE = re.compile(rb'\{"label":"([^"]*)","count":(0|[1-9][0-9]{0,18})\}')


class Staged(Sink):
    """Delivers exactly once. The target must persist its writes, and evict nothing."""

    handle_formats = ("staged/1",)

    @abstractmethod
    def stage(self, label: str, batch: Batch) -> Rejections:
        """Adds the batch to the label's hidden records."""

    @abstractmethod
    def staged(self, label: str) -> int:
        """Counts the label's hidden records at the target."""

    @abstractmethod
    def settle(self, label: str, outcome: Outcome) -> None:
        """Ends a transaction in one atomic step.

        Unless the label has a note, it shows the records on `commit`, and notes the outcome. It
        always removes the hidden records.
        """

    @abstractmethod
    def outcome(self, label: str) -> str | None:
        """Reads the label's note: `commit`, `abort` or `None`.

        If notes expire, set `labels_kept_s` in the profile.
        """

    def _adopt(self, profile: Profile) -> Profile:
        self.__notes_expire = profile.labels_kept_s is not None
        return replace(profile, settle_ms=SETTLE_MS) if profile.settle_ms is None else profile

    @final
    def begin(self, transaction: Transaction) -> None:
        label = transaction.label
        if self.__note(label) or self.__staged(label):
            raise Conflict(f"the target already knows the label {label}")
        self.__count = 0

    @final
    def invoke(self, label: str, batch: Batch) -> Rejections:
        rejections = check_rejections(self.stage(label, batch), batch) if batch else []
        self.__count += len(batch) - len(rejections)
        return rejections

    @final
    def precommit(self, label: str) -> Prepared:
        count = self.__staged(label)
        if count != self.__count:
            raise Unavailable(f"the target holds {count} records of {label}, not {self.__count}")
        return Prepared(b'{"label":"%s","count":%d}' % (label.encode(), count), count)

    @final
    def commit(self, transaction: Transaction, handle: bytes) -> Verdict:
        label = transaction.label
        fields = HANDLE.fullmatch(handle)
        if not fields or fields[1] != label.encode():
            raise Refused(f"the handle does not belong to the transaction {label}")
        if note := self.__note(label):
            self.settle(label, note)
            return Verdict.ALREADY_COMMITTED if note == "commit" else Verdict.LOST

        staged = self.__staged(label)
        whole = staged == int(fields[2])
        # Another committer may have settled since the first look at the note.
        if self.__notes_expire and not whole and not staged and not self.__note(label):
            return Verdict.UNKNOWN
        self.settle(label, "commit" if whole else "abort")
        note = self.__note(label)
        if not note:
            raise Broken(f"`outcome` finds no note of {label} after `settle`")
        if note == "abort":
            return Verdict.LOST
        return Verdict.COMMITTED if whole else Verdict.ALREADY_COMMITTED

    @final
    def abort(self, transaction: Transaction) -> None:
        self.settle(transaction.label, "abort")
        if self.__note(transaction.label) == "commit":
            raise Conflict(f"{transaction.label} is committed, and cannot be aborted")

    def __note(self, label: str) -> Outcome | None:
        match self.outcome(label):
            case "commit":
                return "commit"
            case "abort":
                return "abort"
            case None:
                return None
            case other:
                raise Broken(f"`outcome` must return 'commit', 'abort' or None, not {other!r:.40}")

    def __staged(self, label: str) -> int:
        # A count of another type would equal no handle's count, and abort a whole transaction.
        count = self.staged(label)
        if not isinstance(count, int) or count < 0:
            raise Broken(f"`staged` must return a count as an int, not {count!r:.40}")
        return count
