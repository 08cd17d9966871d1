"""Gives `zoneinfo` its data. It would read files, and a plugin has none of its own."""

import importlib.util
import io
import sys
from pathlib import Path


def install() -> None:
    """Keeps the zones of the package tzdata in memory, if the sink has imported `zoneinfo`."""
    common = sys.modules.get("zoneinfo._common")
    if common is None:
        return
    zones = _read_zones()

    def load_tzdata(key: str) -> io.BytesIO:
        if key not in zones:
            advice = "" if zones else ". Add `tzdata` to requirements.txt"
            raise common.ZoneInfoNotFoundError(f"there is no time zone {key}{advice}")
        return io.BytesIO(zones[key])

    vars(common).update(load_tzdata=load_tzdata)


def _read_zones() -> dict[str, bytes]:
    package = importlib.util.find_spec("tzdata")
    if package is None or package.origin is None:
        return {}
    folder = Path(package.origin).parent
    names = (folder / "zones").read_text().split()
    return {name: (folder / "zoneinfo" / name).read_bytes() for name in names}
