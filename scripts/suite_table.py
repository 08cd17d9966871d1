"""Reads tests/suites.txt, which explains its own format. WEIR_TEST_SUITES names another table."""

import os
import sys
from dataclasses import dataclass, field
from pathlib import Path

TABLE = Path(os.environ.get("WEIR_TEST_SUITES") or Path(__file__).parents[1] / "tests/suites.txt")


@dataclass
class Suite:
    name: str
    minutes: float = 0
    setup: float = 0
    paths: list[str] = field(default_factory=list)
    reads: list[str] = field(default_factory=list)
    only: list[str] = field(default_factory=list)
    tests: list[str] = field(default_factory=list)

    @property
    def is_lint(self) -> bool:
        return self.name.startswith("lint-")

    @property
    def target(self) -> str:
        """The Makefile's target."""
        return self.name if self.is_lint or self.name == "test" else f"test-{self.name}"


def read_table() -> list[Suite]:
    suites: list[Suite] = []
    for line in TABLE.read_text(encoding="utf-8").splitlines():
        if not line or line.startswith("#"):
            continue
        key, _, value = line.partition(" = ")
        if line.startswith("["):
            suites.append(Suite(line.strip("[]")))
        elif not value:
            suites[-1].tests.append(line)
        elif key in ("minutes", "setup"):
            setattr(suites[-1], key, float(value))
        elif key in ("paths", "reads", "only"):
            getattr(suites[-1], key).extend(value.split())
        else:
            sys.exit(f"{TABLE}: `{key}` is no key; write minutes, setup, paths, reads or only")
    return suites
