"""The order of calls, and the sinks without transactions."""

from typing import Any

import pytest
from sinks import NoConfig, simple_sink, throw

import weir
from weir.testing import Driver, batch

ONE = batch([b"a"])


def test_a_keyed_sink_has_empty_handles() -> None:
    class Store(weir.Keyed):
        name = "store"

        def open(self, config: NoConfig, setup: weir.Setup) -> weir.Profile:
            return weir.Profile("store")

        def put(self, batch: weir.Batch) -> weir.Rejections:
            return [weir.Rejection(2, "c"), weir.Rejection(0, "a")]

    sink = Driver(Store, {})
    sink.begin("t")
    assert [each.index for each in sink.invoke("t", batch([b"a", b"b", b"c"]))] == [0, 2]
    assert sink.precommit("t") == weir.Prepared(b"", 1)
    assert sink.commit("t", b"") is weir.Verdict.ALREADY_COMMITTED
    assert (Store.guarantee, Store.handle_formats) == (weir.Guarantee.IDEMPOTENT, ("empty/1",))


def test_a_checkpoint_needs_the_flush(monkeypatch: pytest.MonkeyPatch) -> None:
    sink = Driver(simple_sink(lambda _: None), {})
    monkeypatch.setattr(sink.sink, "flush", throw(weir.Unavailable("full")))
    with pytest.raises(weir.Unavailable, match="full"):
        sink.deliver(ONE)


def test_calls_need_the_open_transaction() -> None:
    sink = Driver(simple_sink(lambda _: None), {})
    sink.begin("t")
    for call in (
        lambda: sink.begin("u"),
        lambda: sink.invoke("u", ONE),
        lambda: sink.precommit("u"),
    ):
        with pytest.raises(weir.Broken, match="open"):
            call()
    sink.abort("t")
    with pytest.raises(weir.Broken, match="not open"):
        sink.invoke("t", ONE)
    sink.deliver(ONE)


def test_a_failed_batch_fails_the_precommit() -> None:
    sink = Driver(simple_sink(throw(weir.BadData("no"))), {})
    sink.begin("t")
    with pytest.raises(weir.BadData):
        sink.invoke("t", ONE)
    with pytest.raises(weir.BadData):
        sink.precommit("t")


def test_a_probe_writes_nothing() -> None:
    probe = Driver(simple_sink(lambda _: None), {}, weir.Setup(role=weir.Role.PROBE))
    for call in (probe.begin, probe.abort, lambda label: probe.commit(label, b"")):
        with pytest.raises(weir.Broken, match="in a probe"):
            call("t")


@pytest.mark.parametrize(
    "answer",
    [[0], 0, [weir.Rejection(1, "")], [weir.Rejection(-1, "")], [weir.Rejection(0, "")] * 2],
)
def test_wrong_rejections_are_a_bug(answer: Any) -> None:
    with pytest.raises(weir.Broken):
        Driver(simple_sink(lambda _: answer), {}).deliver(ONE)
