"""Installs packages of conda-forge into a folder, on a machine without micromamba.

  conda.py FOLDER PACKAGE...

It uses py-rattler, the conda project's library. common.sh installs that, and runs this.
"""

import asyncio
import sys
import tempfile
from pathlib import Path

from rattler import Gateway, VirtualPackage, install, solve


async def create(folder: str, packages: list[str], downloads: Path) -> None:
    gateway = Gateway(cache_dir=downloads)
    records = await solve(
        ["conda-forge"], packages, gateway=gateway, virtual_packages=VirtualPackage.detect()
    )
    await install(records, folder, cache_dir=downloads, show_progress=False)


if len(sys.argv) < 3:
    sys.exit(__doc__)
with tempfile.TemporaryDirectory() as temporary:
    asyncio.run(create(sys.argv[1], sys.argv[2:], Path(temporary)))
