"""Reads a sink's description from its class, so that a mistake shows before the plugin runs."""

import dataclasses
import inspect
import json
import re
from collections.abc import Sequence
from typing import get_type_hints

from .config import Shape, shape_of
from .contract import Need
from .deferred import Deferred
from .sink import Plugin, Sink

NAME = re.compile(r"[a-z0-9][a-z0-9_-]{0,63}")
DRAFT = "https://json-schema.org/draft/2020-12/schema"


@dataclasses.dataclass(frozen=True)
class Description:
    """The parts of a description that are no attributes of the class."""

    summary: str
    documentation: str
    config: Shape
    config_schema: str


exported: list[type[Plugin]] = []


def export[S: type[Plugin]](sink: S) -> S:
    """Marks the class that the plugin exports. Raises `TypeError` if the class is incomplete."""
    describe(sink)
    exported.append(sink)
    return sink


def describe(sink: type[Plugin]) -> Description:
    """Raises `TypeError` if the class is incomplete."""
    _check(sink)
    documentation = inspect.cleandoc(sink.__doc__ or "") or f"The sink {sink.name}."
    summary = " ".join(documentation.split("\n\n")[0].split())
    config = _config_of(sink)
    schema = {"$schema": DRAFT, **config.schema, **sink._added_hints(), **sink.schema_hints}
    schema["properties"] = {**config.schema["properties"], **sink._added_keys()}
    return Description(summary, documentation, config, json.dumps(schema, allow_nan=False))


def _check(sink: type[Plugin]) -> None:
    title = sink.__name__
    if not issubclass(sink, Sink | Deferred):
        raise TypeError(
            f"derive {title} from weir.Staged, Keyed, Changes, Table, Deferred, Simple or Sink"
        )
    if missing := sorted(sink.__abstractmethods__):
        raise TypeError(f"{title} must implement {', '.join(missing)}")
    bases = [base for base in sink.__mro__ if base.__module__.startswith(f"{__package__}.")]
    for name in sorted({name for base in bases for name in vars(base)}):
        method = getattr(sink, name, None)
        # Nothing would await the method, so a `flush` would succeed without doing anything.
        if inspect.iscoroutinefunction(method) or inspect.isasyncgenfunction(method):
            raise TypeError(
                f"{title}.{name} cannot be `async`. Write an ordinary method that runs your "
                "coroutine with `asyncio.run`, or with an `asyncio.Runner` that you keep"
            )
    if not NAME.fullmatch(getattr(sink, "name", "")):
        raise TypeError(f"{title} needs a `name` of up to 64 lower-case letters, digits, - and _")
    formats = getattr(sink, "handle_formats", ())
    if issubclass(sink, Sink) and (not formats or isinstance(formats, str)):
        raise TypeError(f'{title} needs a list `handle_formats`, such as ["orders/1"]')
    if not isinstance(sink.needs, Sequence) or not all(isinstance(n, Need) for n in sink.needs):
        raise TypeError(f'{title}.needs must be a list, such as [weir.Need.tcp("The reason.")]')


def _config_of(sink: type[Plugin]) -> Shape:
    parameters = list(inspect.signature(sink.open).parameters)
    kind = get_type_hints(sink.open).get(parameters[1]) if len(parameters) == 3 else None
    if not dataclasses.is_dataclass(kind):
        raise TypeError(
            f"write {sink.__name__}.open as `def open(self, config: Config, setup: weir.Setup)`, "
            "where Config is a dataclass"
        )
    return shape_of(kind, "config")
