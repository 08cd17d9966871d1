"""Keeps the build's files in memory. So libraries can read their data, and import modules late."""

import builtins
import errno
import functools
import io
import os
import stat
import sys
import zlib
from collections.abc import Callable, Iterator
from typing import Any, Self

# A plugin cannot use these. They stay as empty files, whose names explain a failed import.
USELESS = (".so", ".dylib", ".pyi", ".pyx", ".a", ".whl")
SKIPPED_FOLDERS = {"__pycache__", "ensurepip", "idlelib", "pydoc_data", "tkinter", "turtledemo"}

# Each file's size and its compressed bytes.
_files: dict[str, tuple[int, bytes]] = {}
_folders: dict[str, list[str]] = {}


def keep(root: str) -> None:
    """Reads all files below a folder."""
    for folder, folders, files in os.walk(root):
        folders[:] = [name for name in folders if name not in SKIPPED_FOLDERS]
        for name in files:
            with open(f"{folder}/{name}", "rb") as file:
                data = b"" if name.endswith(USELESS) or ".so." in name else file.read()
            level = 0 if name.endswith(".gz") else 1
            _files[f"{folder}/{name}"] = len(data), zlib.compress(data, level)
        _folders[folder] = sorted(folders + files)


def add(path: str, data: bytes) -> None:
    """Adds a file, and its folders up to one that is kept."""
    _files[path] = len(data), zlib.compress(data, 0)
    is_kept = False
    while not is_kept:
        path, name = os.path.split(path)
        is_kept = path in _folders
        _folders[path] = sorted({*_folders.get(path, []), name})


def install() -> None:
    """Must run before a library copies one of these functions."""
    opening = _unless_kept(io.open, _open)
    for module in (builtins, io, sys.modules["_io"]):
        vars(module).update(open=opening)
    own = {"stat": _stat, "lstat": _stat, "access": _access, "listdir": _list, "scandir": _Scan}
    for name, function in own.items():
        # The import system uses `posix` directly.
        vars(os)[name] = vars(sys.modules["posix"])[name] = _unless_kept(vars(os)[name], function)


def _unless_kept(real: Callable[..., Any], own: Any) -> Any:
    @functools.wraps(real)
    def choose(*arguments: Any, **keywords: Any) -> Any:
        if arguments and isinstance(arguments[0], (str, os.PathLike)):
            path = os.path.normpath(arguments[0])
            if path in _files or path in _folders:
                return own(path, *arguments[1:], **keywords)
        return real(*arguments, **keywords)

    # Like the real one, it must not become a method when a class keeps it.
    return staticmethod(choose)


class _File(io.BytesIO):
    name = ""


def _open(
    path: str,
    mode: str = "r",
    buffering: int = -1,
    encoding: str | None = None,
    errors: str | None = None,
    newline: str | None = None,
    **_: object,
) -> Any:
    if path in _folders:
        raise IsADirectoryError(errno.EISDIR, "it is a folder", path)
    if mode.strip("rbt"):
        raise OSError(errno.EROFS, "a plugin cannot change its own files", path)
    file = _File(zlib.decompress(_files[path][1]))
    file.name = path
    return file if "b" in mode else io.TextIOWrapper(file, encoding, errors, newline)


def _stat(path: str, **_: object) -> os.stat_result:
    kind, size = (stat.S_IFREG, _files[path][0]) if path in _files else (stat.S_IFDIR, 0)
    return os.stat_result((kind | 0o555, abs(hash(path)), 0, 1, 0, 0, size, *[0] * 9))


def _access(_path: str, mode: int, **_: object) -> bool:
    return not mode & os.W_OK


def _list(path: str) -> list[str]:
    if path in _files:
        raise NotADirectoryError(errno.ENOTDIR, "it is a file", path)
    return list(_folders[path])


class _Entry:
    """Like `os.DirEntry`."""

    def __init__(self, folder: str, name: str) -> None:
        self.name, self.path = name, f"{folder}/{name}"

    def __fspath__(self) -> str:
        return self.path

    def is_dir(self, **_: object) -> bool:
        return self.path in _folders

    def is_file(self, **_: object) -> bool:
        return self.path in _files

    def is_symlink(self) -> bool:
        return False

    is_junction = is_symlink

    def stat(self, **_: object) -> os.stat_result:
        return _stat(self.path)


class _Scan(Iterator[_Entry]):
    """Like the result of `os.scandir`."""

    def __init__(self, path: str) -> None:
        self._entries = (_Entry(path, name) for name in _list(path))
        self.close = self._entries.close

    def __next__(self) -> _Entry:
        return next(self._entries)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
