"""Spells the rows of an Arrow table for tests, with all digits."""

import base64
import decimal
import json
from typing import Any


def spell(value: object) -> str:
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    return format(value, "f") if isinstance(value, decimal.Decimal) else str(value)


def as_json(table: Any) -> list[str]:
    """A float becomes text, because JSON has no NaN."""
    rows = (
        {name: str(value) if isinstance(value, float) else value for name, value in row.items()}
        for row in table.to_pylist(maps_as_pydicts="strict")
    )
    return [json.dumps(row, default=spell) for row in rows]
