"""Installs tools and requirements with pip, each into a folder of its own."""

import hashlib
import os
import subprocess
import sys
import tempfile
from pathlib import Path

REQUIREMENTS = Path("requirements.txt")


class BuildError(Exception):
    """A failure that the developer can fix."""


def tool(tools: Path, pins: list[str]) -> Path:
    """Returns the folder of a tool. The first pin names it, and the others are its dependencies."""
    return _install(tools / pins[0].replace("==", "-"), ["--no-deps", *pins], pins[0])


def requirements(tools: Path) -> list[Path]:
    """Returns the folder with the project's requirements, if it has any."""
    text = REQUIREMENTS.read_bytes() if REQUIREMENTS.exists() else b""
    if all(line.lstrip()[:1] in (b"", b"#") for line in text.splitlines()):
        return []
    digest = hashlib.sha256(sys.implementation.cache_tag.encode() + text).hexdigest()[:16]
    folder = tools / f"python-requirements-{digest}"
    return [_install(folder, ["--requirement", str(REQUIREMENTS)], str(REQUIREMENTS))]


def _install(folder: Path, arguments: list[str], title: str) -> Path:
    """The folder appears by a rename, so that several builds can share it."""
    if folder.is_dir():
        return folder
    print(f"installing {title}", file=sys.stderr)
    folder.parent.mkdir(parents=True, exist_ok=True)
    quiet = {"PIP_DISABLE_PIP_VERSION_CHECK": "1", "PIP_ROOT_USER_ACTION": "ignore"}
    # A user's own pip settings can ask for places that --target rules out.
    here = {"PIP_USER": "0", "PIP_REQUIRE_VIRTUALENV": "0", "PYTHONPATH": ""}
    with tempfile.TemporaryDirectory(dir=folder.parent, prefix=".installing-") as work:
        target = Path(work, "packages")
        target.mkdir()
        pip = [sys.executable, "-P", "-m", "pip", "install", "--quiet", "--no-compile"]
        command = [*pip, "--no-warn-conflicts", "--target", str(target), *arguments]
        if subprocess.call(command, env=os.environ | quiet | here):
            raise BuildError(f"pip could not install {title}; see its message above")
        try:
            target.rename(folder)
        except OSError:
            if not folder.is_dir():
                raise
    return folder
