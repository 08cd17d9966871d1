#!/usr/bin/env python3
"""Lets this checkout reuse the crates that another one has compiled into a shared target folder.

    claim-objects.py TARGET_FOLDER

Cargo detects changes only by modification time, which says nothing across checkouts. So each build
notes the hash and the time of its sources. The next checkout gives that time to its equal files,
and the present time to the others.
"""

import hashlib
import json
import os
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
NO_SOURCES = {".git", "__pycache__", "build", "node_modules", "target"}
# A new clone in the place of the last checkout lacks this file.
CLAIMED = ROOT / "build/claimed"
# Compiles the checkout's path into a program.
OWN_PATH = b'env!("CARGO_MANIFEST_DIR")'


def sources(folder: Path) -> Iterator[Path]:
    """Folders are sources too, because a build script watches some."""
    for path in folder.iterdir():
        if path.name not in NO_SOURCES:
            yield path
            if path.is_dir() and not path.is_symlink():
                yield from sources(path)


def digest(path: Path) -> str:
    content = b""
    if path.is_symlink():
        content = os.fsencode(os.readlink(path))
    elif path.is_dir():
        content = os.fsencode("/".join(sorted(set(os.listdir(path)) - NO_SOURCES)))
    elif path.is_file():
        content = path.read_bytes().replace(OWN_PATH, os.fsencode(ROOT))
    return hashlib.sha256(content).hexdigest()


def claim(hashes: dict[str, str], owner: Path, noted: dict[str, tuple[str, int]]) -> None:
    for name, own_hash in hashes.items():
        noted_hash, time = noted.get(name, ("", 0))
        theirs = owner / name
        # The owner may have edited the file since its note, and run cargo without make.
        is_edited = owner != ROOT and theirs.exists() and theirs.lstat().st_mtime_ns != time
        if own_hash == noted_hash and not is_edited:
            os.utime(ROOT / name, ns=(time, time), follow_symlinks=False)
        else:
            os.utime(ROOT / name, follow_symlinks=False)


def main(note: Path) -> None:
    last = json.loads(note.read_bytes()) if note.exists() else {}
    owner = Path(last.get("owner", ""))
    hashes = {str(path.relative_to(ROOT)): digest(path) for path in sources(ROOT)}
    if owner != ROOT or not CLAIMED.exists():
        claim(hashes, owner, last.get("sources", {}))
    noted = {name: (hashes[name], (ROOT / name).lstat().st_mtime_ns) for name in hashes}
    note.parent.mkdir(parents=True, exist_ok=True)
    partial = note.with_suffix(f".{os.getpid()}")
    partial.write_text(json.dumps({"owner": str(ROOT), "sources": noted}), encoding="utf-8")
    partial.replace(note)
    CLAIMED.parent.mkdir(exist_ok=True)
    CLAIMED.touch()


if len(sys.argv) != 2:
    sys.exit(__doc__)
main(Path(sys.argv[1]) / "sources.json")
