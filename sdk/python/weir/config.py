"""Derives a JSON Schema and a reader from the dataclass that declares a config.

In `Annotated[int, "The port.", {"minimum": 1}]`, a string describes the key, and a dict adds
keywords to its schema. Only the host enforces those keywords. No message shows a value, because it
may be a secret.
"""

import dataclasses
from collections.abc import Callable
from enum import Enum
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin, get_type_hints

from .errors import Refused

SCALARS = {str: "string", int: "integer", float: "number", bool: "boolean"}


@dataclasses.dataclass(frozen=True)
class Shape:
    """A type's schema, and the function that reads a JSON value. It also takes the key's path."""

    schema: dict[str, Any]
    read: Callable[[Any, str], Any]
    optional: bool = False


def shape_of(kind: Any, place: str) -> Shape:
    """Raises `TypeError` for a type that JSON cannot express. `place` names its declaration."""
    origin, parts = get_origin(kind), get_args(kind)
    if origin is Annotated:
        return _annotated(shape_of(parts[0], place), parts[1:])
    if origin in (Union, UnionType) and len(parts) == 2 and NoneType in parts:
        present = next(part for part in parts if part is not NoneType)
        return dataclasses.replace(shape_of(present, place), optional=True)
    if origin is Literal:
        return _choice({part: part for part in parts})
    if origin is list:
        return _list(shape_of(parts[0], place))
    if origin is dict and parts[0] is str:
        return _mapping(shape_of(parts[1], place))
    if kind is Any:
        return Shape({}, lambda value, _: value)
    if isinstance(kind, type):
        if kind in SCALARS:
            return _scalar(kind)
        if issubclass(kind, Enum):
            return _choice({member.value: member for member in kind})
        if dataclasses.is_dataclass(kind):
            return _object(kind)
    raise TypeError(
        f"{place} has the type {kind!r}; a config takes str, int, float, bool, Literal, Enum, "
        "list[T], dict[str, T], T | None, Any and dataclasses"
    )


def _annotated(shape: Shape, notes: tuple[Any, ...]) -> Shape:
    schema = dict(shape.schema)
    for note in notes:
        if isinstance(note, str):
            schema["description"] = " ".join(note.split())
        elif isinstance(note, dict):
            schema |= note
    return dataclasses.replace(shape, schema=schema)


def _scalar(kind: type) -> Shape:
    def read(value: Any, path: str) -> Any:
        # JSON has one type of number.
        whole = type(value) is int or (type(value) is float and value.is_integer())
        if kind in (int, float) and whole:
            return kind(value)
        _expect(value, kind, path, SCALARS[kind])
        return value

    return Shape({"type": SCALARS[kind]}, read)


def _choice(choices: dict[Any, Any]) -> Shape:
    def read(value: Any, path: str) -> Any:
        if value not in list(choices):
            raise Refused(f"`{path}` must be one of {', '.join(map(str, choices))}")
        return choices[value]

    return Shape({"enum": list(choices)}, read)


def _list(item: Shape) -> Shape:
    def read(value: Any, path: str) -> Any:
        _expect(value, list, path, "array")
        return [item.read(each, f"{path}[{index}]") for index, each in enumerate(value)]

    return Shape({"type": "array", "items": item.schema}, read)


def _mapping(item: Shape) -> Shape:
    def read(value: Any, path: str) -> Any:
        _expect(value, dict, path, "object")
        return {key: item.read(each, f"{path}.{key}") for key, each in value.items()}

    return Shape({"type": "object", "additionalProperties": item.schema}, read)


def _object(kind: Any) -> Shape:
    hints = get_type_hints(kind, include_extras=True)
    fields = {field.name: field for field in dataclasses.fields(kind) if field.init}
    shapes = {key: shape_of(hints[key], f"{kind.__name__}.{key}") for key in fields}
    defaults = {key: _default(field) for key, field in fields.items()}
    unset = [key for key in fields if defaults[key] is dataclasses.MISSING]
    required = [key for key in unset if not shapes[key].optional]

    def read(value: Any, path: str) -> Any:
        _expect(value, dict, path, "object")
        if unknown := [key for key in value if key not in fields]:
            raise Refused(f"`{path}` has no key `{unknown[0]}`; it takes {', '.join(fields)}")
        if missing := [key for key in required if key not in value]:
            raise Refused(f"`{path}` needs the key `{missing[0]}`")
        given = {key: shapes[key].read(each, f"{path}.{key}") for key, each in value.items()}
        try:
            return kind(**(dict.fromkeys(unset) | given))
        except ValueError as error:
            raise Refused(f"`{path}`: {error}") from error

    properties = {key: dict(shape.schema) for key, shape in shapes.items()}
    for key, default in defaults.items():
        if default is not dataclasses.MISSING and default is not None:
            properties[key]["default"] = _as_json(default)
    schema = {"type": "object", "properties": properties, "required": required}
    return Shape({**schema, "additionalProperties": False}, read)


def _default(field: dataclasses.Field[Any]) -> Any:
    factory = field.default_factory
    return field.default if factory is dataclasses.MISSING else factory()


def _as_json(value: Any) -> Any:
    if isinstance(value, Enum):
        return value.value
    if dataclasses.is_dataclass(value):
        keys = [field.name for field in dataclasses.fields(value) if field.init]
        value = {key: getattr(value, key) for key in keys}
    if isinstance(value, dict):
        return {key: _as_json(each) for key, each in value.items() if each is not None}
    return [_as_json(each) for each in value] if isinstance(value, list) else value


def _expect(value: Any, kind: type, path: str, name: str) -> None:
    if type(value) is not kind:
        raise Refused(f"`{path}` must be of the type {name}")
