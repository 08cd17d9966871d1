"""Descriptions and configs come from the author's declarations."""

import enum
from dataclasses import dataclass, field, make_dataclass
from typing import Annotated, Any, Literal

import pytest
from sinks import simple_sink

import weir
from weir.config import shape_of
from weir.description import describe


class Mode(enum.Enum):
    FAST = "fast"
    SAFE = "safe"


@dataclass
class Retry:
    pause: float = 0.5
    mode: Mode = Mode.SAFE

    def __post_init__(self) -> None:
        if self.pause < 0:
            raise ValueError("the pause is negative")


@dataclass
class Config:
    port: Annotated[int, "The\n  port.", {"minimum": 1}]
    user: Annotated[str | None, "Who."]
    via: Literal["tcp", "tls"] = "tcp"
    tags: list[str] = field(default_factory=list)
    flags: dict[str, bool] | None = None
    retry: Retry = field(default_factory=Retry)


SHAPE = shape_of(Config, "config")


def test_the_schema_has_descriptions_defaults_and_no_other_keys() -> None:
    retry = {
        "pause": {"type": "number", "default": 0.5},
        "mode": {"enum": ["fast", "safe"], "default": "safe"},
    }
    closed = {"type": "object", "additionalProperties": False}
    assert SHAPE.schema == closed | {
        "required": ["port"],
        "properties": {
            "port": {"type": "integer", "description": "The port.", "minimum": 1},
            "user": {"type": "string", "description": "Who."},
            "via": {"enum": ["tcp", "tls"], "default": "tcp"},
            "tags": {"type": "array", "items": {"type": "string"}, "default": []},
            "flags": {"type": "object", "additionalProperties": {"type": "boolean"}},
            "retry": closed
            | {"properties": retry, "required": [], "default": {"pause": 0.5, "mode": "safe"}},
        },
    }


def test_values_get_their_declared_types() -> None:
    given = {
        "port": 1.0,
        "tags": ["a"],
        "flags": {"x": True},
        "retry": {"pause": 2, "mode": "fast"},
    }
    expected = Config(1, None, "tcp", ["a"], {"x": True}, Retry(2.0, Mode.FAST))
    assert repr(SHAPE.read(given, "config")) == repr(expected)


@pytest.mark.parametrize(
    ("given", "words"),
    [
        ({}, "needs the key `port`"),
        ({"port": 1, "prot": "secret"}, "no key `prot`"),
        ({"port": True}, "`config.port` must be of the type integer"),
        ({"port": "secret"}, "`config.port` must"),
        ({"port": 1, "via": "secret"}, "one of tcp, tls"),
        ({"port": 1, "tags": ["a", 2]}, "`config.tags[1]` must"),
        ({"port": 1, "retry": {"pause": -1}}, "`config.retry`: the pause is negative"),
    ],
)
def test_a_wrong_config_is_refused_without_its_values(given: Any, words: str) -> None:
    with pytest.raises(weir.Refused) as caught:
        SHAPE.read(given, "config")
    assert words in str(caught.value)
    assert "secret" not in str(caught.value)


@pytest.mark.parametrize("kind", [bytes, int | str, dict[int, str], list])
def test_a_type_without_json_names_its_key(kind: Any) -> None:
    with pytest.raises(TypeError, match=r"Odd\.key has the type"):
        shape_of(make_dataclass("Odd", [("key", kind)]), "config")


def test_the_summary_is_the_first_paragraph_on_one_line() -> None:
    assert describe(simple_sink(print)).summary == "Calls a function."


@pytest.mark.parametrize(
    ("members", "words"),
    [
        ({"name": "My Sink"}, "needs a `name`"),
        ({"needs": weir.Need.tcp("")}, "must be a list"),
        ({"handle_formats": "a/1"}, "handle_formats"),
        ({"open": lambda self, config, setup: None}, "Config is a dataclass"),
        ({"write": weir.Simple.write}, "must implement write"),
    ],
)
def test_an_incomplete_class_explains_itself(members: dict[str, Any], words: str) -> None:
    with pytest.raises(TypeError, match=words):
        weir.export(type("Odd", (simple_sink(print),), members))
