"""The deferred pattern: the runs of a part become one batch."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest
import wit_world.exports
from componentize_py_types import Err
from sinks import simple_sink, throw
from wit_world.imports import weir_sink_types as wit

import weir
from weir._guest.exports import DeferredExports, exports_of
from weir.testing import DeferredDriver, batch

LINES = weir.Framing.LINE_FEED


@dataclass
class Config:
    pass


def deferred_sink(function: Callable[[weir.Part], Any], **profile: Any) -> type[weir.Deferred]:
    class Calling(weir.Deferred):
        name = "calling"

        def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
            return weir.Profile("function", **profile)

        def send(self, key: str, part: weir.Part) -> Any:
            return function(part)

    return Calling


def joined(*runs: weir.Batch, **profile: Any) -> weir.Part:
    parts: list[weir.Part] = []
    DeferredDriver(deferred_sink(parts.append, **profile), {}).send("k", *runs)
    return parts[0]


def test_each_record_keeps_its_id_and_its_columns() -> None:
    runs = [
        batch(
            [b"a", None],
            split="x",
            first=7,
            keys=[None, b"k"],
            headers=[[(b"h", b"1"), (b"i", None)], []],
        ),
        batch([b""], split="x", first=20, timestamps=[3]),
        batch(
            [None, b"bc"], split="y", keys=[b"l", None], headers=[[(b"j", None)], [(b"h", b"2")]]
        ),
    ]

    def fields(each: weir.Batch) -> list[object]:
        return [(r.id, r.hash, r.value, r.key, r.timestamp, r.headers) for r in each]

    part = joined(*runs, keys=True, timestamps=True, headers=True)
    assert [record.id for record in part] == ["x:7", "x:8", "x:20", "y:0", "y:1"]
    assert fields(part) == [record for run in runs for record in fields(run)]


def test_line_feeds_stay_only_if_every_run_has_them() -> None:
    lines = [batch([b"a"], framing=LINES), batch([None, b"c"], framing=LINES)]
    text, mixed = joined(*lines), joined(*lines, batch([b"d\ne"]))
    assert (text.framing, text.column.data, text.values) == (LINES, b"a\n\nc\n", [b"a", None, b"c"])
    assert (mixed.framing, mixed.values) == (weir.Framing.BARE, [b"a", None, b"c", b"d\ne"])
    with pytest.raises(LookupError, match="keys=True"):
        _ = text.keys


def test_an_empty_part_is_not_sent_and_a_probe_sends_nothing() -> None:
    sink = deferred_sink(throw(weir.Unavailable("sent")))
    DeferredDriver(sink, {}).send("k")
    DeferredDriver(sink, {}).send("k", batch([]))
    with pytest.raises(weir.Broken, match="send in a probe"):
        DeferredDriver(sink, {}, weir.Setup(role=weir.Role.PROBE)).send("k", batch([b"a"]))


def test_a_send_that_yields_rejections_is_a_bug() -> None:
    sink = deferred_sink(lambda part: (record.rejection("no") for record in part))
    with pytest.raises(weir.Broken, match="BadData"):
        DeferredDriver(sink, {}).send("k", batch([b"a"]))


def test_the_host_passes_columns_and_gets_errors() -> None:
    def refuse(part: weir.Part) -> None:
        raise weir.BadData(
            f"{part.format.name} {part.columns} {part.id(1)} {part.values}", code=422
        )

    exports: wit_world.exports.Sender = DeferredExports(deferred_sink(refuse))
    assert exports.describe().name == "calling"
    exports.open(
        wit.Setup(
            "p",
            "s",
            0,
            1,
            wit.Role.COMMITTER,
            wit.Input(wit.Format.CSV, []),
            "{}",
            5000,
            "",
            False,
            False,
        )
    )
    values = wit.Column(b"v\n", [], [])
    runs = [
        wit.RecordBatch(split, 7, 1, wit.Framing.LINE_FEED, values, None, None, None, [])
        for split in "xy"
    ]
    with pytest.raises(Err) as caught:
        exports.send("k", wit.Input(wit.Format.CSV, ["a"]), runs, None)
    assert caught.value.value == wit.Error(
        wit.ErrorKind.BAD_DATA, "CSV ['a'] y:7 [b'v', b'v']", "422", 0, None
    )


def test_a_build_for_another_pattern_names_the_line_of_the_makefile() -> None:
    assert isinstance(exports_of(deferred_sink(print), "deferred"), DeferredExports)
    with pytest.raises(TypeError, match="add `PATTERN := deferred`"):
        exports_of(deferred_sink(print), "")
    with pytest.raises(TypeError, match="remove `PATTERN := deferred`"):
        exports_of(simple_sink(print), "deferred")


def test_a_part_says_since_when_it_may_be_stored() -> None:
    parts: list[weir.Part] = []
    driver = DeferredDriver(deferred_sink(parts.append), {})
    for ago in (None, 0, 90):
        driver.send("k", batch([b"a"]), batch([b"b"], first=5), sent_before_s=ago)
    assert [(part.sent_before_s, part.number(1)) for part in parts] == [(None, 5), (0, 5), (90, 5)]
