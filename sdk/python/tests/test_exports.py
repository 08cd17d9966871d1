"""The conversion between the generated bindings and the SDK."""

import logging
from typing import Any

import pytest
import wit_world.exports
from componentize_py_types import Err
from sinks import simple_sink, throw
from wit_world.imports import weir_sink_types as wit

import weir
from weir._guest.exports import Exports
from weir.instance import Instance
from weir.log import Handler

SETUP = wit.Setup(
    "p", "s", 1, 2, wit.Role.WRITER, wit.Input(wit.Format.CSV, ["a"]), "{}", 5000, "", False, False
)
HEADERS = wit.HeaderColumns([1], wit.Column(b"n", [1], []), wit.Column(b"", [0], [0]))
BATCH = wit.RecordBatch(
    "s",
    7,
    1,
    wit.Framing.LINE_FEED,
    wit.Column(b"v\n", [], []),
    wit.Column(b"k", [1], []),
    [5],
    HEADERS,
    [],
)


def invoke(write: Any) -> list[wit.Rejection]:
    exports: wit_world.exports.Sink = Exports(simple_sink(write), Instance)
    exports.open(SETUP)
    exports.begin(wit.Transaction("t", 1), False)
    return exports.invoke("t", BATCH)


def error_of(write: Any) -> Any:
    with pytest.raises(Err) as caught:
        invoke(write)
    return caught.value.value


def test_the_description_comes_from_the_class() -> None:
    description = Exports(simple_sink(print), Instance).describe()
    assert (description.name, description.guarantee) == ("calling", wit.Guarantee.AT_LEAST_ONCE)
    assert description.needs == [wit.Need("wasi:sockets/tcp", "It connects.")]


def test_each_field_of_the_profile_reaches_the_host() -> None:
    fields: dict[str, Any] = {"ends": True, "keys": False, "timestamps": True, "headers": False}
    fields |= {"max_batch_bytes": 1, "max_batch_records": 2, "prepared_lifetime_s": 3}
    fields |= {"settle_ms": 4, "also_known_as": ["old"], "labels_kept_s": 5}
    fields |= {"gaps": True, "joint_commit": False, "max_part_bytes": 6}
    fields |= {"max_transaction_records": 7, "max_transaction_bytes": 8}
    assert Exports(simple_sink(print, **fields), Instance).open(SETUP) == wit.Profile(
        "function", **fields
    )


@pytest.mark.parametrize(
    "field", [{"settle_ms": 0.5}, {"labels_kept_s": -1}, {"also_known_as": "a"}]
)
def test_a_wrong_profile_is_an_error_and_no_crash(field: dict[str, Any]) -> None:
    with pytest.raises(Err) as caught:
        Exports(simple_sink(print, **field), Instance).open(SETUP)
    assert next(iter(field)) in caught.value.value.message


def test_each_column_reaches_the_sink() -> None:
    seen: list[weir.Record] = []
    invoke(seen.extend)
    fields = [(r.id, r.value, r.key, r.timestamp, r.headers) for r in seen]
    assert fields == [("s:7", b"v", b"k", 5, [(b"n", None)])]


def test_texts_are_valid_and_short() -> None:
    [rejection] = invoke(lambda _: [weir.Rejection(0, "\udcff" + "x" * 10**6)])
    assert rejection.reason.encode().startswith(b"\\udcffx")
    assert len(rejection.reason) < 2000


def test_an_error_keeps_its_code_and_pause(capsys: pytest.CaptureFixture[str]) -> None:
    error = error_of(throw(weir.Unavailable("busy", code=429, retry_after_ms=2**40)))
    assert error == wit.Error(wit.ErrorKind.UNAVAILABLE, "busy", "429", 2**32 - 1, None)
    assert capsys.readouterr().err == ""


def test_a_bug_logs_its_traceback(capsys: pytest.CaptureFixture[str]) -> None:
    assert error_of(throw(KeyError("id"))).kind is wit.ErrorKind.BROKEN
    assert capsys.readouterr().err.endswith("in function\n    raise exception\nKeyError: 'id'\n")


def test_warnings_have_their_prefix(capsys: pytest.CaptureFixture[str]) -> None:
    logger = logging.Logger("test")
    logger.addHandler(Handler())
    logger.info("100%")
    logger.error("a\n%s", "b")
    assert capsys.readouterr().err == "100%\nwarning: a\nwarning: b\n"


def test_a_second_failure_in_a_handler_does_not_inherit_the_cause() -> None:
    second = weir.Unavailable("the second request timed out")
    second.__context__ = weir.BadData("the first was refused", cause=weir.Cause.STORED_NOTHING)
    assert error_of(throw(second)).cause is None
    second.__cause__ = second.__context__
    assert error_of(throw(second)).cause is wit.Cause.STORED_NOTHING
