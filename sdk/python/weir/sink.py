"""The bare contract, on which the patterns build."""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence, Sized
from typing import Any, ClassVar

from .batch import Batch
from .contract import (
    Guarantee,
    Need,
    Prepared,
    Profile,
    Rejection,
    Rejections,
    Setup,
    Transaction,
    Verdict,
)
from .errors import Broken, Error


class Plugin(ABC):
    """What all patterns share.

    The class's docstring is the plugin's documentation, and its first paragraph is the summary.
    """

    name: ClassVar[str]
    """By convention, the plugin's file name without `.wasm`."""
    version: ClassVar[str] = "0.1.0"
    needs: ClassVar[Sequence[Need]] = ()
    errors: ClassVar[Mapping[type[Exception], type[Error]]] = {}
    """Gives a library's exceptions a kind. The entry for the nearest base class counts."""
    schema_hints: ClassVar[Mapping[str, object]] = {}
    """Keywords for the top of the config's schema, such as `{"x-weir-needs-fields": True}`."""

    @abstractmethod
    def open(self, config: Any, setup: Setup) -> Profile:
        """Starts an instance, in any role. It must change nothing at the target.

        Annotate `config` with a dataclass, which declares the config's keys.
        """

    @classmethod
    def _added_keys(cls) -> Mapping[str, object]:
        """The keys that a pattern adds to the config, with their schemas."""
        return {}

    @classmethod
    def _added_hints(cls) -> Mapping[str, object]:
        """The same for `schema_hints`."""
        return {}

    def _take_added_keys(self, added: Mapping[str, object], setup: Setup) -> None:
        """Gives a pattern the values of its keys, before `open`."""

    def _adopt(self, profile: Profile) -> Profile:
        """Lets a pattern read and complete the profile that `open` returned."""
        return profile


class Sink(Plugin):
    """A sink that implements the two-phase commit itself."""

    guarantee: ClassVar[Guarantee] = Guarantee.EXACTLY_ONCE
    handle_formats: ClassVar[Sequence[str]]
    """The formats of handles that this version commits. It writes the first."""

    @abstractmethod
    def begin(self, transaction: Transaction) -> None:
        """Starts a transaction. Raise `Conflict` if the target knows the label."""

    @abstractmethod
    def invoke(self, label: str, batch: Batch) -> Rejections:
        """Writes a batch into the open transaction. An error ends the transaction."""

    @abstractmethod
    def precommit(self, label: str) -> Prepared:
        """Makes the transaction's records durable, and keeps them invisible."""

    @abstractmethod
    def commit(self, transaction: Transaction, handle: bytes) -> Verdict:
        """Makes the records visible. Any instance may do so, again, and two at once."""

    def commit_all(self, decided: Sequence[tuple[Transaction, bytes]]) -> Sequence[Verdict]:
        """Commits transactions of one epoch, if the profile has `joint_commit`.

        It may run again with any subset, and after single commits.
        """
        return [self.commit(transaction, handle) for transaction, handle in decided]

    @abstractmethod
    def abort(self, transaction: Transaction) -> None:
        """Makes sure that the records never show. Raise `Conflict` if they are committed."""


def check_rejections(rejections: Rejections, batch: Sized) -> list[Rejection]:
    """Returns the rejections in the order of their records."""
    found: dict[int, Rejection] = {}
    for rejection in () if rejections is None else rejections:
        if not isinstance(rejection, Rejection):
            raise Broken(f"a rejection must be a weir.Rejection, not {type(rejection).__name__}")
        if rejection.index not in range(len(batch)):
            raise Broken(f"record {rejection.index} is rejected in a batch of {len(batch)}")
        if rejection.index in found:
            raise Broken(f"record {rejection.index} of a batch is rejected twice")
        found[rejection.index] = rejection
    return [found[index] for index in sorted(found)]
