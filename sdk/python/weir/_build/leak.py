"""Repairs a memory leak in the runtime that componentize-py puts into each plugin.

The runtime's `wit_dylib_pop_list` copies each `bytes` value that goes to the host, and never frees
the copy. A sink would keep every byte that it sends. The repair wraps that function, and hands the
copy to `wit_dylib_dealloc_bytes`, which frees it when the call ends.
"""

from . import wasm
from .packages import BuildError

# In a version without the leak, the repair would free each copy twice.
LEAKING_BUILDER = "componentize-py==0.25.1"
POP_LIST, DEALLOC_BYTES = b"wit_dylib_pop_list", b"wit_dylib_dealloc_bytes"
# The ids of a component's section, and of a module's sections.
CORE_MODULE = 1
TYPES, IMPORTS, FUNCTIONS, EXPORTS, CODE = 1, 2, 3, 7, 10
# The kinds of imports and exports.
FUNCTION, TABLE, MEMORY, GLOBAL = 0, 1, 2, 3
# (i32, i32, i32) -> i32
SIGNATURE = b"\x60\x03\x7f\x7f\x7f\x01\x7f"


def repair(component: bytes, builder: str) -> bytes:
    """Returns the component with a repaired runtime."""
    if builder != LEAKING_BUILDER:
        raise BuildError(f"this SDK needs {LEAKING_BUILDER}")
    sections = wasm.read_sections(component)
    runtimes = [
        index
        for index, (kind, content) in enumerate(sections)
        if kind == CORE_MODULE and POP_LIST in _exports(content)
    ]
    if len(runtimes) != 1:
        raise BuildError(f"the builder's output has {len(runtimes)} runtimes instead of one")
    sections[runtimes[0]] = CORE_MODULE, _repair_module(sections[runtimes[0]][1])
    return wasm.with_sections(component, sections)


def _repair_module(module: bytes) -> bytes:
    """Adds the wrapper as the last function, so that all other indexes stay."""
    sections = wasm.read_sections(module)
    old, exports = dict(sections), _exports(module)
    wrapper = _wrapper(exports[POP_LIST][1], exports[DEALLOC_BYTES][1])
    functions = _imported_functions(old.get(IMPORTS, b"\0")) + wasm.read_number(old[FUNCTIONS])[0]
    exports[POP_LIST] = FUNCTION, functions
    entries = [wasm.sized(n) + bytes([kind]) + wasm.number(i) for n, (kind, i) in exports.items()]
    new = {
        TYPES: wasm.append(old[TYPES], SIGNATURE),
        FUNCTIONS: wasm.append(old[FUNCTIONS], wasm.number(wasm.read_number(old[TYPES])[0])),
        EXPORTS: wasm.number(len(entries)) + b"".join(entries),
        CODE: wasm.append(old[CODE], wasm.sized(wrapper)),
    }
    return wasm.with_sections(module, ((kind, new.get(kind, each)) for kind, each in sections))


def _wrapper(pop_list: int, dealloc_bytes: int) -> bytes:
    """The code of `pop_list(context, type, out) -> length`. `*out` is the copy, or null."""
    return b"".join(
        [
            b"\x01\x02\x7f",  # two more locals: length, copy
            b"\x20\x00\x20\x01\x20\x02\x10" + wasm.number(pop_list),  # pop_list(context, type, out)
            b"\x21\x03",  # length = the result
            b"\x20\x02\x28\x02\x00\x22\x04",  # copy = *out
            b"\x04\x40",  # if copy
            b"\x20\x00\x20\x04\x20\x03\x41\x01\x41\x01",  # context, copy, length, align 1, defer
            b"\x10" + wasm.number(dealloc_bytes),
            b"\x0b",  # end if
            b"\x20\x03\x0b",  # return length
        ]
    )


def _exports(module: bytes) -> dict[bytes, tuple[int, int]]:
    """Returns each export's kind and index."""
    section = dict(wasm.read_sections(module)).get(EXPORTS, b"\0")
    count, at = wasm.read_number(section)
    exports = {}
    for _ in range(count):
        name, at = wasm.read_sized(section, at)
        kind = section[at]
        index, at = wasm.read_number(section, at + 1)
        exports[name] = kind, index
    return exports


def _imported_functions(section: bytes) -> int:
    count, at = wasm.read_number(section)
    functions = 0
    for _ in range(count):
        _, at = wasm.read_sized(section, at)  # the module
        _, at = wasm.read_sized(section, at)  # the name
        kind, at = section[at], at + 1
        if kind == FUNCTION:
            functions += 1
            _, at = wasm.read_number(section, at)
        elif kind == GLOBAL:
            at += 2
        else:
            at += kind == TABLE  # the type of its elements
            has_maximum = section[at] & 1
            _, at = wasm.read_number(section, at + 1)
            if has_maximum:
                _, at = wasm.read_number(section, at)
    return functions
