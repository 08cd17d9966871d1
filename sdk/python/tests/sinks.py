"""Sinks for the tests."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

import weir
from weir.testing import Driver


@dataclass
class NoConfig:
    pass


@dataclass
class Target:
    """A staged target in memory. `before` holds one action for the next call of each name."""

    hidden: dict[str, list[bytes]] = field(default_factory=dict)
    notes: dict[str, Any] = field(default_factory=dict)
    visible: list[bytes] = field(default_factory=list)
    settled: list[str] = field(default_factory=list)
    before: dict[str, Callable[[], object]] = field(default_factory=dict)
    keeps_notes: bool = True

    def call(self, name: str) -> None:
        self.before.pop(name, lambda: None)()


def staged_sink(target: Target, **profile: Any) -> Driver:
    class Memory(weir.Staged):
        name = "memory"

        def open(self, config: NoConfig, setup: weir.Setup) -> weir.Profile:
            return weir.Profile("memory", **profile)

        def stage(self, label: str, batch: weir.Batch) -> Iterator[weir.Rejection]:
            target.call("stage")
            for record in batch:
                if record.value is None:
                    yield record.rejection("null")
                else:
                    target.hidden.setdefault(label, []).append(record.value)

        def staged(self, label: str) -> int:
            target.call("staged")
            return len(target.hidden.get(label, []))

        def settle(self, label: str, outcome: weir.Outcome) -> None:
            target.call("settle")
            target.settled.append(outcome)
            records = target.hidden.pop(label, [])
            if label not in target.notes and target.keeps_notes:
                target.notes[label] = outcome
                target.visible += records if outcome == "commit" else []

        def outcome(self, label: str) -> str | None:
            return target.notes.get(label)

    return Driver(Memory, {})


def simple_sink(write: Callable[[weir.Batch], Any], **profile: Any) -> type[weir.Simple]:
    class Calling(weir.Simple):
        """Calls a
        function.

        More words.
        """

        name = "calling"
        needs = (weir.Need.tcp("It connects."),)
        errors = {ArithmeticError: weir.BadData, OverflowError: weir.Refused}

        def open(self, config: NoConfig, setup: weir.Setup) -> weir.Profile:
            self.setup = setup
            return weir.Profile("function", **profile)

        def write(self, batch: weir.Batch) -> Any:
            return write(batch)

    return Calling


def throw(exception: BaseException) -> Callable[..., Any]:
    def function(*_: object) -> None:
        raise exception

    return function
