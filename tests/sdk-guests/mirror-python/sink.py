"""Answers with what the SDK has told it, for the engine's tests."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import ClassVar

import weir
from weir import Transaction, Verdict


@dataclass
class Config:
    pass


@weir.export
class Mirror(weir.Sink):
    """Answers with what it was told."""

    name = "mirror-python"
    handle_formats = ("f",)
    schema_hints: ClassVar[Mapping[str, object]] = {"x-weir-needs-fields": True}

    def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
        return weir.Profile(
            f"{setup.unordered} {setup.updates} {setup.replay}".lower(),
            gaps=True,
            joint_commit=True,
            max_transaction_records=100,
            max_transaction_bytes=2000,
            max_part_bytes=30000,
        )

    def begin(self, transaction: Transaction) -> None:
        self.repair = str(transaction.repair).lower()

    def invoke(self, label: str, batch: weir.Batch) -> weir.Rejections:
        return [weir.Rejection(r.index, f"{r.id} {r.number} {self.repair}") for r in batch]

    def precommit(self, label: str) -> weir.Prepared:
        return weir.Prepared(b"")

    def commit(self, transaction: Transaction, handle: bytes) -> Verdict:
        raise weir.Refused("context") from weir.Refused(
            "asked to", cause=list(weir.Cause)[handle[0]]
        )

    def commit_all(self, decided: Sequence[tuple[Transaction, bytes]]) -> Sequence[Verdict]:
        fit = [handle.decode() == f"{each.label} {each.epoch}" for each, handle in decided]
        return [Verdict.COMMITTED if fits else Verdict.LOST for fits in fit]

    def abort(self, transaction: Transaction) -> None:
        pass
