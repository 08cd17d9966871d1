"""Columns become records."""

import random

import pytest
from sinks import simple_sink

import weir
from weir.testing import Driver, batch


def test_values_are_cut_at_their_ends_or_line_feeds() -> None:
    assert weir.Column(b"a\r\n\n\n", [], [1]).cut(weir.Framing.LINE_FEED) == [b"a\r", None, b""]
    assert weir.Column(b"a\nb", [2, 2, 2, 3], [2]).cut() == [b"a\n", b"", None, b"b"]


def test_a_record_has_an_id_and_its_hash() -> None:
    _, record = batch([b"", b""], split="a", first=2**63)
    assert record.id == "a:9223372036854775809"
    assert (
        batch([b""], split="a", first=1).hash(0)
        == "2b2c40a6706d9e5f320d553628313833e3668d8b0c8f5b0a25a2ca7d926df6d4"
    )


@pytest.mark.parametrize("framing", weir.Framing)
def test_random_records_arrive_unchanged(framing: weir.Framing) -> None:
    dice = random.Random(1)
    cells = [None, b"", b"a", b"\r\0\xff"]
    seen: list[weir.Record] = []
    sink = Driver(simple_sink(seen.extend, keys=True, timestamps=True, headers=True), {})
    for count in range(20):
        values, keys = dice.choices(cells, k=count), dice.choices(cells, k=count)
        times = dice.choices([None, 0, -1, 2**62], k=count)
        headers = [[(b"n", v) for v in dice.choices(cells, k=dice.randrange(3))] for _ in values]
        sink.deliver(batch(values, keys=keys, timestamps=times, headers=headers, framing=framing))
        expected = list(zip(values, keys, times, headers, strict=True))
        assert [(each.value, each.key, each.timestamp, each.headers) for each in seen] == expected
        seen.clear()


@pytest.mark.parametrize("column", ["keys", "timestamps", "headers"])
def test_a_column_that_was_not_asked_for_explains_itself(column: str) -> None:
    with pytest.raises(weir.Broken, match=f"{column}=True"):
        Driver(simple_sink(lambda batch: getattr(batch, column)), {}).deliver(batch([b"a"]))
