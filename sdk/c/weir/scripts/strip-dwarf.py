"""strip-dwarf.py FROM TO: copies a WebAssembly module without DWARF, and renames it into place.

Zig's C library brings a megabyte of DWARF. Zig's own option would also strip the names of
functions, which the host shows when a plugin traps.
"""

import os
import sys
from pathlib import Path

HEADER_BYTES = 8
CUSTOM_SECTION = 0


def read_number(module: bytes, at: int) -> tuple[int, int]:
    """Returns an unsigned LEB128 number, and the position after it."""
    number = shift = 0
    while module[at] & 0x80:
        number |= (module[at] & 0x7F) << shift
        at, shift = at + 1, shift + 7
    return number | module[at] << shift, at + 1


def strip(module: bytes) -> bytes:
    kept = bytearray(module[:HEADER_BYTES])
    start = HEADER_BYTES
    while start < len(module):
        size, body = read_number(module, start + 1)
        is_custom = module[start] == CUSTOM_SECTION
        if not (is_custom and module.startswith(b".debug_", read_number(module, body)[1])):
            kept += module[start : body + size]
        start = body + size
    return bytes(kept)


source, target = map(Path, sys.argv[1:])
partial = target.with_name(f".{target.name}.{os.getpid()}.tmp")
partial.write_bytes(strip(source.read_bytes()))
partial.replace(target)
