"""The build of `make dev`. It writes the project's files into a copy of a base.

The base is a plugin with the SDK and the libraries, and takes as long as a whole build. Each
instance of the result imports sink.py at its start.
"""

import re
import sys
from pathlib import Path

from .._guest import slot
from . import packages, plugin

# An import that this misses still works, but takes its time in each instance.
IMPORT = re.compile(rb"^(?:from|import) +([a-zA-Z_][\w.]*)", re.MULTILINE)


def build(out: Path, files: list[Path], tools: Path, pins: list[str], world: str) -> None:
    """Makes a whole build if the project is too large for the base's slot."""
    sources = {path: path.read_bytes() for path in plugin.project_files(files)}
    packed = slot.pack({path.as_posix(): data for path, data in sources.items()})
    if packed is None:
        plugin.build_from(out, sources, tools, pins, world)
        return
    names = imported(sources)
    libraries = [name for name in names if name.partition(".")[0] not in sys.stdlib_module_names]
    base = out.with_suffix(".base")
    listed = {Path(".imports"): " ".join(names).encode()}
    plugin.build_from(base, listed, tools, pins, world, key=libraries)
    component = base.read_bytes()
    if slot.empty() not in component:
        raise packages.BuildError(f"{base} is damaged; delete it")
    plugin.write(out, component.replace(slot.empty(), packed))


def imported(sources: dict[Path, bytes]) -> list[str]:
    """The modules from outside of the project that it imports at the top of a file."""
    own = {"weir", *(path.parts[0].removesuffix(".py") for path in sources)}
    modules = (data for path, data in sources.items() if path.suffix == ".py")
    names = {name.decode() for module in modules for name in IMPORT.findall(module)}
    return sorted(name for name in names if name.partition(".")[0] not in own)
