"""Sinks for targets without transactions."""

from abc import abstractmethod
from typing import final

from .batch import Batch
from .contract import Guarantee, Prepared, Rejections, Transaction, Verdict
from .sink import Sink, check_rejections


class Simple(Sink):
    """Delivers at least once. After a failure, the records since the last checkpoint come again."""

    guarantee = Guarantee.AT_LEAST_ONCE
    handle_formats = ("empty/1",)

    @abstractmethod
    def write(self, batch: Batch) -> Rejections:
        """Writes the records. They must be durable on return, unless `flush` makes them so."""

    def flush(self) -> None:
        """Makes all written records durable. A checkpoint completes only after it succeeds."""

    @final
    def begin(self, transaction: Transaction) -> None:
        self.__count = 0

    @final
    def invoke(self, label: str, batch: Batch) -> Rejections:
        rejections = check_rejections(self.write(batch), batch) if batch else []
        self.__count += len(batch) - len(rejections)
        return rejections

    @final
    def precommit(self, label: str) -> Prepared:
        self.flush()
        return Prepared(records=self.__count)

    @final
    def commit(self, transaction: Transaction, handle: bytes) -> Verdict:
        return Verdict.ALREADY_COMMITTED

    @final
    def abort(self, transaction: Transaction) -> None:
        pass


class Keyed(Simple):
    """Stores each record under its id, so that a replay overwrites it."""

    guarantee = Guarantee.IDEMPOTENT

    @abstractmethod
    def put(self, batch: Batch) -> Rejections:
        """Stores each record under its `id` or `hash`. The records must be durable on return."""

    @final
    def write(self, batch: Batch) -> Rejections:
        return self.put(batch)
