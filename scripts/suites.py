#!/usr/bin/env python3
"""Runs the host's tests by the table tests/suites.txt.

    suites.py run COMMAND CARGO...   runs the tests of `test`, of a suite or of a long part
    suites.py check CARGO...         fails unless each test runs in exactly one command

CARGO is `cargo test` with its flags. With ONLY=TEXT, `run` takes only the tests whose names have
that text. WEIR_TEST_SUITES names another table.
"""

import os
import subprocess
import sys
from collections import Counter
from pathlib import Path

TABLE = Path(os.environ.get("WEIR_TEST_SUITES") or Path(__file__).parents[1] / "tests/suites.txt")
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
    """The tests of each command in the table. Exits if a line claims too few or too many."""
    claimed: dict[str, list[str]] = {}
    command, mistakes = "", []
    for line in TABLE.read_text(encoding="utf-8").splitlines():
        if line.startswith("["):
            command = line.strip("[]")
        elif line and not line.startswith("#"):
            own = [name for name in names if fits(line, name)]
            if not own or (len(own) > 1 and not line.endswith("::")):
                mistakes.append(f"{TABLE}: `{line}` claims {len(own)} tests: {' '.join(own)}")
            claimed.setdefault(command, []).extend(own)
            names = [name for name in names if not fits(line, name)]
    if mistakes:
        sys.exit("\n".join(mistakes))
    return claimed


def selection(command: str, claimed: dict[str, list[str]], only: str = "") -> list[str]:
    """The arguments with which cargo runs a command's tests."""
    if command == QUICK:
        skipped = [f"--skip={name}" for names in claimed.values() for name in names]
        return ["--tests", "--", only, *skipped] if only else ["--", "--exact", *skipped]
    names = [name for name in claimed.get(command, []) if only in name]
    if not names:
        sys.exit(f"suites: {TABLE} gives [{command}] no such test")
    return [*CLAIMABLE, "--", "--exact", *names]


def check(cargo: list[str], claimed: dict[str, list[str]]) -> None:
    """Asks the test programs themselves what each of the Makefile's commands would run."""
    everything = Counter(listed([*cargo, "--"]))
    commands = [QUICK, *os.environ["WEIR_TEST_COMMANDS"].split()]
    run = Counter(name for one in commands for name in listed(cargo + selection(one, claimed)))
    never = [*(everything - run), *listed([*cargo, "--tests", "--", "--ignored"])]
    mistakes = [f"no command runs {name}" for name in never]
    mistakes += [f"several commands run {name}" for name in run - everything]
    if mistakes:
        sys.exit("\n".join(mistakes))
    print(f"suites: each of {sum(run.values())} tests runs in one of {len(commands)} commands")


def main(action: str = "", *rest: str) -> None:
    if action not in ("run", "check") or len(rest) < 2:
        sys.exit(__doc__)
    cargo = list(rest[1:] if action == "run" else rest)
    claimed = claim(listed([*cargo, *CLAIMABLE, "--"]))
    if action == "check":
        check(cargo, claimed)
    else:
        chosen = selection(rest[0], claimed, os.environ.get("ONLY", ""))
        os.execvp(cargo[0], [*cargo, "--no-fail-fast", *chosen])


main(*sys.argv[1:])
