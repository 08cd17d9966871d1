#!/usr/bin/env python3
"""Runs the host's tests by the table tests/suites.txt.

    suites.py run COMMAND CARGO...   runs the tests of `test` or of a suite
    suites.py check CARGO...         fails unless each test runs in exactly one command

CARGO is `cargo test` with its flags. With ONLY=TEXT, `run` takes only the tests whose names have
that text.
"""

import os
import subprocess
import sys
from collections import Counter
from itertools import accumulate

from suite_table import TABLE, read_table

QUICK = "test"
# Unit tests need no server, and their modules may have the name of a suite.
CLAIMABLE = ["--test", "*"]


def listed(command: list[str]) -> list[str]:
    """The tests that a command would run. The command must have its `--`."""
    quiet = {**os.environ, "CARGO_TERM_QUIET": "true"}
    done = subprocess.run(
        [*command, "--list"], stdout=subprocess.PIPE, text=True, env=quiet, check=False
    )
    if done.returncode != 0:
        sys.exit("suites: cargo cannot list the tests")
    lines = done.stdout.splitlines()
    return [line.removesuffix(": test") for line in lines if line.endswith(": test")]


def fits(line: str, name: str) -> bool:
    return line[1:] in f"::{name}" if line.startswith("*::") else name.startswith(line)


def claim(names: list[str]) -> dict[str, list[str]]:
    """The tests of each command in the table. Exits if a line names no module with tests."""
    claimed: dict[str, list[str]] = {}
    mistakes = []
    for suite in read_table():
        for line in suite.tests:
            own = [name for name in names if fits(line, name)]
            if not line.endswith("::"):
                mistakes.append(f"{TABLE}: `{line}` must name a module, and end with `::`")
            elif not own:
                mistakes.append(f"{TABLE}: `{line}` claims 0 tests")
            claimed.setdefault(suite.name, []).extend(own)
            names = [name for name in names if not fits(line, name)]
    if mistakes:
        sys.exit("\n".join(mistakes))
    return claimed


def skips(unwanted: set[str], wanted: set[str]) -> list[str]:
    """Skips whole modules where it can, because cargo prints the command line of a failed test."""
    kept, skipped = "\n".join(wanted), set()
    for name in unwanted:
        modules = accumulate(f"{module}::" for module in name.split("::")[:-1])
        skipped.add(next((path for path in modules if path not in kept), name))
    return [f"--skip={text}" for text in sorted(skipped)]


def selections(cargo: list[str]) -> dict[str, list[str]]:
    """Cargo's arguments for each command. They skip tests, as libtest-mimic takes one filter."""
    names = listed([*cargo, *CLAIMABLE, "--"])
    claimed = {command: set(own) for command, own in claim(names).items()}
    slow = {name for own in claimed.values() for name in own}
    return {
        QUICK: ["--", *skips(slow, set(listed([*cargo, "--tests", "--"])) - slow)],
        **{one: [*CLAIMABLE, "--", *skips(set(names) - own, own)] for one, own in claimed.items()},
    }


def check(cargo: list[str]) -> None:
    """Asks the test programs themselves what each of the Makefile's commands would run."""
    everything, arguments = Counter(listed([*cargo, "--"])), selections(cargo)
    commands = [QUICK, *os.environ["WEIR_TEST_COMMANDS"].split()]
    run = Counter(name for one in commands for name in listed(cargo + arguments[one]))
    never = [*(everything - run), *listed([*cargo, "--tests", "--", "--ignored"])]
    mistakes = [f"no command runs {name}" for name in never]
    mistakes += [f"several commands run {name}" for name in run - everything]
    if mistakes:
        sys.exit("\n".join(mistakes))
    print(f"suites: each of {sum(run.values())} tests runs in one of {len(commands)} commands")


def run(command: str, cargo: list[str]) -> None:
    only = os.environ.get("ONLY", "")
    whole = [*cargo, "--no-fail-fast", *selections(cargo)[command], *([only] if only else [])]
    if only and not listed(whole):
        sys.exit(f"suites: no test of `{command}` has `{only}` in its name; see {TABLE}")
    os.execvp(whole[0], whole)


if len(sys.argv) > 3 and sys.argv[1] == "run":
    run(sys.argv[2], sys.argv[3:])
elif len(sys.argv) > 2 and sys.argv[1] == "check":
    check(sys.argv[2:])
else:
    sys.exit(__doc__)
