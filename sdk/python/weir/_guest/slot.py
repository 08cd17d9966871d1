"""Room for the project's files, which a quick build fills in without the slow builder."""

import marshal

SIZE = 1024 * 1024
MARK = b"weir-slot:"


def empty() -> bytes:
    """It has no zeros, because the builder leaves runs of them out of the plugin."""
    return MARK.ljust(SIZE, b"#")


def pack(files: dict[str, bytes]) -> bytes | None:
    """`None` if the files do not fit. Each Python reads this version of the format."""
    packed = marshal.dumps(files, 4)
    return packed.ljust(SIZE, b"#") if len(packed) <= SIZE else None


def unpack(slot: bytes) -> dict[str, bytes]:
    files: dict[str, bytes] = marshal.loads(slot)
    return files
