"""Builds the project in the current folder into a component, with componentize-py."""

import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from . import leak, packages, wasm

SDK = Path(__file__).resolve().parent.parent
WORLDS = ["sink", "deferred", "table"]
RANDOM_DRAW = (
    "warning: {} drew random numbers during the build, so every instance has the same. "
    "If they make ids or keys, move that code or its import into `open`"
)


def build(out: Path, files: list[Path], tools: Path, pins: list[str], world: str) -> None:
    """Does nothing if `out` was built from the same inputs. It ends in their hash."""
    build_from(out, {path: path.read_bytes() for path in project_files(files)}, tools, pins, world)


def build_from(
    out: Path,
    sources: dict[Path, bytes],
    tools: Path,
    pins: list[str],
    world: str,
    key: list[str] | None = None,
) -> None:
    """With a `key`, `out` is up to date whatever the sources are, until that key changes."""
    digest = _digest(sources if key is None else {}, [*pins, world, *(key or [])])
    stamp = wasm.custom_section("weir-inputs", digest)
    if out.is_file() and out.read_bytes().endswith(stamp):
        return
    builder, requirements = packages.tool(tools, pins), packages.requirements(tools)
    print(f"building {out}", file=sys.stderr)
    with tempfile.TemporaryDirectory() as work:
        component = _componentize(Path(work), sources, builder, requirements, world)
    write(out, leak.repair(component, pins[0]) + stamp)


def write(out: Path, component: bytes) -> None:
    """A host may watch the folder, so the file arrives by a rename."""
    out.parent.mkdir(parents=True, exist_ok=True)
    partial = out.with_name(f".{out.name}.{os.getpid()}")
    try:
        partial.write_bytes(component)
        partial.replace(out)
    finally:
        partial.unlink(missing_ok=True)


def project_files(more: list[Path]) -> list[Path]:
    """The modules and packages at the project's top, without tests and the SDK."""
    if not Path("sink.py").is_file():
        raise packages.BuildError("there is no sink.py in this folder")
    for path in more:
        if not path.exists() or path.is_absolute() or ".." in path.parts:
            raise packages.BuildError(f"FILES names {path}, which is not in the project")
    modules = [path for path in Path().glob("[!.]*.py") if not path.match("test_*.py")]
    folders = [path.parent for path in Path().glob("[!.]*/__init__.py")]
    tops = [path for path in modules + folders if path.stem not in ("weir", "tests", "conftest")]
    return sorted({file for top in tops + more for file in _files(top)})


def _files(top: Path) -> list[Path]:
    paths = [top, *top.rglob("*")]
    return sorted(path for path in paths if path.is_file() and "__pycache__" not in path.parts)


def _digest(sources: dict[Path, bytes], settings: list[str]) -> bytes:
    sdk = [*SDK.rglob("*.py"), *_files(SDK / "wit")]
    named = {str(path): data for path, data in sources.items()}
    named |= {str(path): path.read_bytes() for path in _files(packages.REQUIREMENTS)}
    named |= {f"weir/{path.relative_to(SDK)}": path.read_bytes() for path in sdk}
    hashes = [(name, hashlib.sha256(data).digest()) for name, data in named.items()]
    return hashlib.sha256(repr((settings, sorted(hashes))).encode()).digest()


def _componentize(
    work: Path, sources: dict[Path, bytes], builder: Path, requirements: list[Path], world: str
) -> bytes:
    # The builder writes files beside the modules, so it gets copies.
    project, sdk, out = work / "project", work / "sdk", work / "out.wasm"
    for source, data in sources.items():
        (project / source).parent.mkdir(parents=True, exist_ok=True)
        (project / source).write_bytes(data)
    shutil.copytree(SDK, sdk / "weir", ignore=shutil.ignore_patterns("wit", "__pycache__"))
    paths = [f"--python-path={folder}" for folder in (project, sdk, *requirements)]
    call_builder(builder, [world], ["componentize", *paths, f"--output={out}", "weir._guest.app"])
    for place in (project / ".random-draws").read_text().splitlines():
        print(RANDOM_DRAW.format(place), file=sys.stderr)
    return out.read_bytes()


def call_builder(builder: Path, worlds: list[str], arguments: list[str]) -> None:
    """Runs componentize-py on some of the SDK's `WORLDS`."""
    command = [sys.executable, str(builder / "bin/componentize-py"), "--quiet"]
    command += [f"--wit-path={SDK / 'wit'}", *(f"--world=weir:guest/{w}" for w in worlds)]
    command += arguments
    # Without a virtual environment, the builder would add this machine's packages.
    with tempfile.TemporaryDirectory() as empty:
        Path(empty, "lib/site-packages").mkdir(parents=True)
        environment = os.environ | {"VIRTUAL_ENV": empty, "PYTHONPATH": str(builder)}
        done = subprocess.run(command, env=environment, stderr=subprocess.PIPE, text=True)
    if done.returncode:
        raise packages.BuildError(f"the build failed:\n{tidy(done.stderr)}")


def tidy(report: str) -> str:
    """Keeps the plugin's traceback, with the paths that the author knows."""
    report = report.partition("AssertionError: ")[2].partition("\nCaused by:")[0] or report
    machinery = r'(?m)^  File "(<frozen |/python/importlib/|/1/weir/_guest/app).*\n(    .*\n)*'
    return re.sub(r'File "/\d+/', 'File "', re.sub(machinery, "", report)).strip()
