"""Lets `weir worker` spool the lines of stdin into the folder `spools`, and prints the handle.

    spool.py URL

docs/internals/design/worker-protocol.md describes the frames.
"""

import itertools
import struct
import subprocess
import sys
from pathlib import Path

FILE, BUSY = 253, 254
CREATE, APPEND = 0, 1


def numbers(*values: int) -> bytes:
    return struct.pack(f"<{len(values)}I", *values)


def texts(*values: bytes) -> bytes:
    return b"".join(numbers(len(value)) + value for value in values)


def split_text(fields: bytes) -> tuple[bytes, bytes]:
    end = 4 + int.from_bytes(fields[:4], "little")
    return fields[4:end], fields[end:]


def ask(worker: subprocess.Popen[bytes], kind: int, fields: bytes) -> bytes:
    """Sends a request, carries out the worker's file operations, and returns its response."""
    if worker.stdin is None or worker.stdout is None:
        sys.exit("the worker has no pipes")
    request = texts(bytes([kind]) + fields)
    while True:
        worker.stdin.write(request)
        worker.stdin.flush()
        frame = worker.stdout.read(int.from_bytes(worker.stdout.read(4), "little"))
        request = b""
        if frame[0] == FILE:
            name, rest = split_text(frame[2:])
            if frame[1] in (CREATE, APPEND):
                with Path("spools", name.decode()).open("ab") as file:
                    file.write(split_text(rest)[0])
            request = texts(bytes([10, 0]) + texts(b""))
        elif frame[0] == kind + 128:
            return frame[1:]
        elif frame[0] != BUSY:
            sys.exit(f"the worker responds {frame!r}")


def main() -> None:
    lines = sys.stdin.buffer.readlines()
    options = texts(b"plugin", b"http", b"format", b"json", b"config.url", sys.argv[1].encode())
    options += texts(b"config.max_records", b"25")
    ends = numbers(len(lines), *itertools.accumulate(map(len, lines)))
    with subprocess.Popen(
        ["weir", "worker"], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as worker:
        ask(worker, 1, numbers(1))
        ask(
            worker,
            2,
            b"\0" + texts(b"orders", b"out") + numbers(0, 1) + b"\0" + numbers(4) + options + b"\1",
        )
        ask(
            worker,
            3,
            struct.pack("<Q", 1) + texts(b"orders-writer-e1-l0", b"orders-writer-e1-l0-d"),
        )
        ask(
            worker,
            4,
            texts(b"", b"") + bytes(8) + b"\x08" + texts(b"".join(lines)) + ends + numbers(0),
        )
        _, rest = split_text(ask(worker, 5, b"")[5:])
        sys.stdout.buffer.write(split_text(rest)[0])


if __name__ == "__main__":
    main()
