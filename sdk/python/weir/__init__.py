"""Turns a Python class into a sink plugin for Weir.

Derive the class from `Staged`, `Keyed`, `Changes`, `Table`, `Deferred`, `Simple` or `Sink`, and
mark it with `@weir.export` in `sink.py`. The same class runs under an ordinary Python, through
`weir.testing`.
"""

from . import schema, table
from .batch import Batch, Column, Headers, Record
from .change import Change
from .changes import Changes
from .contract import (
    Format,
    Framing,
    Guarantee,
    Need,
    Prepared,
    Profile,
    Rejection,
    Rejections,
    Role,
    Setup,
    Transaction,
    Verdict,
)
from .deferred import Deferred, Part
from .description import export
from .errors import BadData, Broken, Cause, Conflict, Error, Refused, Unavailable
from .log import info, warn
from .simple import Keyed, Simple
from .sink import Sink
from .staged import Outcome, Staged
from .table import Table
from .tasks import background

__all__ = [
    "BadData",
    "Batch",
    "Broken",
    "Cause",
    "Change",
    "Changes",
    "Column",
    "Conflict",
    "Deferred",
    "Error",
    "Format",
    "Framing",
    "Guarantee",
    "Headers",
    "Keyed",
    "Need",
    "Outcome",
    "Part",
    "Prepared",
    "Profile",
    "Record",
    "Refused",
    "Rejection",
    "Rejections",
    "Role",
    "Setup",
    "Simple",
    "Sink",
    "Staged",
    "Table",
    "Transaction",
    "Unavailable",
    "Verdict",
    "background",
    "export",
    "info",
    "schema",
    "table",
    "warn",
]
