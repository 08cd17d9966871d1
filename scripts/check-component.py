#!/usr/bin/env python3
"""Checks that files are WebAssembly components that export the contract, and prints their sizes.

    check-component.py FILE...

Catches mistakes that a builder does not report: a core module instead of a component, or a world without the contract.
The host checks far more when it loads a plugin.
"""

import pathlib
import sys

# Each contract version has its own folder.
WIT = pathlib.Path(__file__).resolve().parent.parent / "wit"
INTERFACES = {"weir:sink/sink": WIT / "sink", "weir:deferred/sender": WIT / "deferred", "weir:step/each": WIT / "step"}
CONTRACTS = {f"{name}@{folder.name.removeprefix('since-v')}" for name, wit in INTERFACES.items() for folder in wit.glob("since-v*")}
# A component's first 8 bytes: the magic number, version 13, layer 1 (a core module has version 1, layer 0).
COMPONENT = b"\0asm\x0d\0\x01\0"
EXPORTS = 11  # a section id of the component binary format


def number(data, at):
    """Returns an unsigned LEB128 number and the offset after it."""
    value = shift = 0
    while True:
        byte = data[at]
        value |= (byte & 0x7F) << shift
        at, shift = at + 1, shift + 7
        if byte < 0x80:
            return value, at


def sections(data):
    at = len(COMPONENT)
    while at < len(data):
        kind = data[at]
        size, at = number(data, at + 1)
        yield kind, data[at : at + size]
        at += size


def first_name(section):
    """Returns an export section's first name. That is enough: tools write one entry per section."""
    _, at = number(section, 0)
    size, at = number(section, at + 1)
    return section[at : at + size].decode()


def complaint(data):
    if not data.startswith(COMPONENT):
        return "is not a component"
    exports = [first_name(section) for kind, section in sections(data) if kind == EXPORTS]
    if CONTRACTS.isdisjoint(exports):
        return f"exports no version of {' or '.join(INTERFACES)} that Weir serves, but {', '.join(exports) or 'nothing'}"
    return None


def main():
    failed = False
    for name in sys.argv[1:]:
        data = pathlib.Path(name).read_bytes()
        wrong = complaint(data)
        if wrong:
            failed = True
            print(f"check-component: {name} {wrong}", file=sys.stderr)
        else:
            print(f"{name}: {len(data) // 1024} KiB", file=sys.stderr)
    sys.exit(1 if failed else 0)


main()
