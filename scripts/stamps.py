#!/usr/bin/env python3
"""Remembers on which inputs each suite of tests/suites.txt has passed, and runs the others.

    stamps.py run NAME COMMAND...   runs a suite's command, and leaves its stamp
    stamps.py lints                 makes the lints whose files have changed, except Rust's
    stamps.py until SECONDS         makes the failed suites, and those that end by this Unix time
    stamps.py all                   makes everything that has not passed on this tree
    stamps.py check                 fails unless everything has passed on this tree

The Makefile calls it in the root of a checkout, with the folder of the stamps in WEIR_STAMPS.
"""

from __future__ import annotations

import hashlib
import json
import os
import shutil
import statistics
import subprocess
import sys
import time
from dataclasses import asdict, dataclass
from fnmatch import fnmatchcase
from pathlib import Path

from suite_table import Suite, read_table

STAMPS = Path(os.environ["WEIR_STAMPS"])
SUITES = read_table()


@dataclass
class Stamp:
    """A suite's last run. The defaults stand for a suite that has no readable stamp."""

    failed: bool = False
    inputs: str = ""  # the hash of all inputs
    own: str = ""  # the hash of the suite's own paths
    ended: float = 0  # in Unix time
    pace: float = 0  # the time taken, divided by the time in the table


def stamp_of(suite: Suite) -> Stamp:
    try:
        return Stamp(**json.loads((STAMPS / suite.name).read_bytes()))
    except FileNotFoundError, TypeError, ValueError:
        return Stamp()


def git(*arguments: str) -> str:
    return os.fsdecode(subprocess.check_output(["git", *arguments]))


def is_page(name: str) -> bool:
    return name.endswith(".md")


def matches(name: str, patterns: list[str]) -> bool:
    """Only a pattern that ends in `.md` matches a page, because few suites read the manual."""
    if is_page(name):
        patterns = [pattern for pattern in patterns if is_page(pattern)]
    return any(fnmatchcase(name, pattern) for pattern in patterns)


class Tree:
    """The files of the checkout as they are now, committed or not."""

    def __init__(self) -> None:
        self.files: dict[str, str] = {}
        listed = git("ls-files", "-z", "--cached", "--others", "--exclude-standard")
        for name in sorted(listed.split("\0")):
            if os.path.islink(name):
                self.files[name] = os.readlink(name)
            elif os.path.isfile(name):
                content = hashlib.sha256(Path(name).read_bytes()).hexdigest()
                self.files[name] = f"{content} {os.access(name, os.X_OK)}"
        claimed = list({pattern for suite in SUITES for pattern in suite.paths})
        self.shared = {
            name for name in self.files if not is_page(name) and not matches(name, claimed)
        }

    def hash(self, patterns: list[str], more: set[str]) -> str:
        names = [name for name in self.files if name in more or matches(name, patterns)]
        listing = json.dumps({name: self.files[name] for name in names})
        return hashlib.sha256(listing.encode()).hexdigest()

    def inputs(self, suite: Suite) -> str:
        if suite.only:
            return self.hash(suite.only, set())
        return self.hash(suite.paths + suite.reads, {"Makefile"} if suite.is_lint else self.shared)

    def own(self, suite: Suite) -> str:
        return self.hash(suite.paths, set())

    def has_passed(self, suite: Suite) -> bool:
        stamp = stamp_of(suite)
        return not stamp.failed and stamp.inputs == self.inputs(suite)

    def turn(self, suite: Suite) -> tuple[bool, float, float, float]:
        """Sorts failures first, then the latest changes of own paths, then the longest waits."""
        stamp = stamp_of(suite)
        changed = 0.0
        if suite.paths and stamp.own != self.own(suite):
            changed = float(git("log", "-1", "--format=%ct", "--", *suite.paths) or 0)
            if git("status", "--porcelain", "--", *suite.paths):
                changed = float("inf")
        return (not stamp.failed, -changed, stamp.ended, suite.minutes)


def due() -> list[Suite]:
    tree = Tree()
    return [suite for suite in SUITES if not tree.has_passed(suite)]


def seconds_in_table(suite: Suite) -> float:
    return 60 * (suite.minutes + (0 if stamp_of(suite).ended else suite.setup))


def pace() -> float:
    """This machine's speed. The added 1 and the median keep one long build from deciding it."""
    stamps = [stamp_of(suite) for suite in SUITES]
    return statistics.median_low([1, *(stamp.pace for stamp in stamps if stamp.pace)])


def run(suite: Suite, command: list[str]) -> int:
    is_usual = not os.environ.get("ONLY") and not os.environ.get("WEIR_TEST_BINARIES")
    if not is_usual or not Path(".git").exists() or not shutil.which("git"):
        return subprocess.call(command)
    before = Tree()
    began = time.monotonic()
    code = subprocess.call(command)
    stamp = Stamp(failed=code != 0, own=before.own(suite), ended=time.time())
    # After an edit during the run, neither tree has passed.
    if before.inputs(suite) == Tree().inputs(suite):
        stamp.inputs = before.inputs(suite)
    if suite.minutes and not stamp.failed:
        stamp.pace = (time.monotonic() - began) / seconds_in_table(suite)
    STAMPS.mkdir(parents=True, exist_ok=True)
    partial = STAMPS / f"{suite.name}.{os.getpid()}"
    partial.write_text(json.dumps(asdict(stamp)), encoding="utf-8")
    partial.replace(STAMPS / suite.name)
    return code


def make(suites: list[Suite], deadline: float = float("inf")) -> int:
    outcomes: dict[str, list[str]] = {"passed": [], "failed": [], "left out for lack of time": []}
    for suite in suites:
        fits = time.time() + seconds_in_table(suite) * pace() <= deadline
        if not fits and not stamp_of(suite).failed:
            outcomes["left out for lack of time"].append(suite.target)
        elif subprocess.call(["make", suite.target]) == 0:
            outcomes["passed"].append(suite.target)
        else:
            outcomes["failed"].append(suite.target)
    for outcome, targets in outcomes.items():
        if targets:
            print(f"stamps: {outcome}: {' '.join(targets)}")
    return 1 if outcomes["failed"] else 0


def check() -> str | None:
    if missing := " ".join(suite.target for suite in due()):
        return f"stamps: not passed on this tree: {missing}\nRun `make test-all`."
    print(f"stamps: all {len(SUITES)} suites and lints have passed on this tree")
    return None


def main(order: str = "", *arguments: str) -> int | str | None:
    if order == "run":
        name, *command = arguments
        return run({suite.name: suite for suite in SUITES}[name], command)
    if order == "lints":
        return make([suite for suite in due() if suite.is_lint and suite.name != "lint-rust"])
    if order == "until":
        timed = [suite for suite in due() if suite.minutes]
        return make(sorted(timed, key=Tree().turn), deadline=float(arguments[0]))
    if order == "all":
        return make(due())
    return check() if order == "check" else __doc__


try:
    sys.exit(main(*sys.argv[1:]))
except KeyboardInterrupt:
    sys.exit(130)
