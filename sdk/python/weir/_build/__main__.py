"""The command line of the build. A tool is a list of pins, each as `NAME==VERSION`."""

import argparse
import os
import subprocess
import sys
from pathlib import Path

from . import packages, plugin, quick


def main() -> int:
    parser = argparse.ArgumentParser(prog="weir._build", description=__doc__)
    parser.add_argument("--tools", type=Path, required=True, help="the folder for installations")
    parser.add_argument("--tool", type=str.split, required=True, help="the pins of the tool to use")
    commands = parser.add_subparsers(dest="command", required=True)
    build = commands.add_parser("build", help="build the plugin, unless it is up to date")
    build.add_argument("--world", choices=plugin.WORLDS, required=True)
    build.add_argument("--quick", action="store_true", help="build for `make dev`")
    build.add_argument("out", type=Path)
    build.add_argument("files", type=Path, nargs="*", help="more files for the build")
    bindings = commands.add_parser("bindings", help="write the module wit_world, for type checks")
    bindings.add_argument("folder", type=Path)
    run = commands.add_parser("run", help="run the tool, with the project's requirements")
    run.add_argument("module")
    run.add_argument("arguments", nargs=argparse.REMAINDER)
    options = parser.parse_args()
    tools = options.tools.resolve()
    if options.command == "build":
        builder = quick.build if options.quick else plugin.build
        builder(options.out, options.files, tools, options.tool, options.world)
        return 0
    tool = packages.tool(tools, options.tool)
    if options.command == "bindings":
        plugin.call_builder(tool, plugin.WORLDS, ["bindings", str(options.folder)])
        return 0
    path = [Path.cwd(), plugin.SDK.parent, *packages.requirements(tools), tool]
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(map(str, path))}
    return subprocess.call(
        [sys.executable, "-m", options.module, *options.arguments], env=environment
    )


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (OSError, packages.BuildError) as error:
        sys.exit(f"error: {error}")
