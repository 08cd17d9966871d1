"""Reads and writes the sections of WebAssembly modules and components."""

from collections.abc import Iterable

HEADER_BYTES = 8
Section = tuple[int, bytes]


def read_number(data: bytes, at: int = 0) -> tuple[int, int]:
    """Returns an unsigned LEB128 number, and the offset after it."""
    value = shift = 0
    while True:
        byte = data[at]
        value |= (byte & 0x7F) << shift
        at, shift = at + 1, shift + 7
        if byte < 0x80:
            return value, at


def number(value: int) -> bytes:
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + number(value >> 7)


def read_sized(data: bytes, at: int) -> tuple[bytes, int]:
    """Returns the bytes that follow their length, and the offset after them."""
    size, at = read_number(data, at)
    return data[at : at + size], at + size


def sized(data: bytes) -> bytes:
    return number(len(data)) + data


def read_sections(binary: bytes) -> list[Section]:
    sections, at = [], HEADER_BYTES
    while at < len(binary):
        kind = binary[at]
        content, at = read_sized(binary, at + 1)
        sections.append((kind, content))
    return sections


def with_sections(binary: bytes, sections: Iterable[Section]) -> bytes:
    """Keeps only the header of `binary`."""
    return binary[:HEADER_BYTES] + b"".join(bytes([kind]) + sized(c) for kind, c in sections)


def custom_section(name: str, content: bytes) -> bytes:
    return b"\0" + sized(sized(name.encode()) + content)


def append(vector: bytes, item: bytes) -> bytes:
    """Adds an item to a section that begins with the number of its items."""
    count, at = read_number(vector)
    return number(count + 1) + vector[at:] + item
