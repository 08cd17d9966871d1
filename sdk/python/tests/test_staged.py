"""The rules of the staged pattern, which all SDKs share."""

import pytest
from sinks import Target, staged_sink, throw

import weir
from weir import Verdict
from weir.testing import batch

TWO = batch([b"a", b"b"])


@pytest.fixture
def target() -> Target:
    return Target()


def test_the_handle_counts_the_records_that_were_taken(target: Target) -> None:
    sink = staged_sink(target)
    sink.begin("t-1")
    assert sink.invoke("t-1", batch([b"a", None])) == [weir.Rejection(1, "null")]
    assert sink.invoke("t-1", TWO) == []
    assert sink.precommit("t-1") == weir.Prepared(b'{"label":"t-1","count":3}', 3)
    assert (sink.sink.handle_formats, target.visible) == (("staged/1",), [])


@pytest.mark.parametrize(("given", "expected"), [(None, 1000), (0, 0), (7, 7)])
def test_settle_ms_has_a_default(target: Target, given: int | None, expected: int) -> None:
    assert staged_sink(target, settle_ms=given).profile.settle_ms == expected


@pytest.mark.parametrize(
    "known",
    [Target(hidden={"t": [b"a"]}), Target(notes={"t": "abort"}), Target(notes={"t": "commit"})],
)
def test_a_known_label_is_a_conflict(known: Target) -> None:
    with pytest.raises(weir.Conflict):
        staged_sink(known).begin("t")


@pytest.mark.parametrize("held", [[], [b"a"], [b"a", b"b", b"b"]])
def test_precommit_needs_the_exact_count(target: Target, held: list[bytes]) -> None:
    sink = staged_sink(target)
    sink.begin("t")
    sink.invoke("t", TWO)
    target.hidden["t"] = held
    with pytest.raises(weir.Unavailable):
        sink.precommit("t")


def test_a_repeated_commit_removes_late_writes(target: Target) -> None:
    handle = staged_sink(target).prepare("t", TWO)
    assert staged_sink(target).commit("t", handle) is Verdict.COMMITTED
    target.hidden["t"] = [b"late"]
    assert staged_sink(target).commit("t", handle) is Verdict.ALREADY_COMMITTED
    assert (target.visible, target.hidden, target.settled) == ([b"a", b"b"], {}, ["commit"] * 2)


@pytest.mark.parametrize(
    "handle",
    [
        b"",
        b"\xff",
        b'{"label":"other","count":2}',
        b'{"label":"t","count":2',
        b'{"label":"t","count":2}\n',
        b'{"label":"t", "count":2}',
        b'{"count":2,"label":"t"}',
        b'{"label":"t","count":02}',
        b'{"label":"t","count":-2}',
        b'{"label":"t","count":2.0}',
        b'{"label":"t","count":%s}' % (b"9" * 30),
    ],
)
def test_a_wrong_handle_changes_nothing(target: Target, handle: bytes) -> None:
    sink = staged_sink(target)
    sink.prepare("t", TWO)
    with pytest.raises(weir.Refused):
        sink.commit("t", handle)
    assert target.settled == []


@pytest.mark.parametrize("held", [[], [b"a"], [b"a", b"b", b"b"]])
def test_another_count_is_lost_for_ever(target: Target, held: list[bytes]) -> None:
    sink = staged_sink(target)
    handle = sink.prepare("t", TWO)
    target.hidden["t"] = held
    assert sink.commit("t", handle) is Verdict.LOST
    target.hidden["t"] = [b"a", b"b"]
    assert sink.commit("t", handle) is Verdict.LOST
    assert (target.visible, target.hidden) == ([], {})


@pytest.mark.parametrize("kept", [None, 60])
def test_losing_the_race_of_two_committers_is_a_success(target: Target, kept: int | None) -> None:
    sink = staged_sink(target, labels_kept_s=kept)
    handle = sink.prepare("t", TWO)
    target.before["staged"] = lambda: staged_sink(target).commit("t", handle)
    assert sink.commit("t", handle) is Verdict.ALREADY_COMMITTED
    assert target.visible == [b"a", b"b"]


def test_an_abort_just_before_the_commit_makes_it_lost(target: Target) -> None:
    sink = staged_sink(target)
    handle = sink.prepare("t", TWO)
    target.before["settle"] = lambda: staged_sink(target).abort("t")
    assert sink.commit("t", handle) is Verdict.LOST


def test_records_show_after_a_failed_settle(target: Target) -> None:
    sink = staged_sink(target)
    handle = sink.prepare("t", TWO)
    target.before["settle"] = throw(ConnectionResetError())
    with pytest.raises(weir.Unavailable):
        sink.commit("t", handle)
    assert sink.commit("t", handle) is Verdict.COMMITTED
    assert target.visible == [b"a", b"b"]


def test_a_settle_without_a_note_is_a_bug() -> None:
    with pytest.raises(weir.Broken, match="no note"):
        staged_sink(Target(keeps_notes=False)).deliver(TWO)


def test_a_note_in_bytes_is_a_bug(target: Target) -> None:
    handle = staged_sink(target).prepare("t", TWO)
    target.notes["t"] = b"commit"
    with pytest.raises(weir.Broken, match="not b'commit'"):
        staged_sink(target).commit("t", handle)


def test_without_a_trace_an_expiring_label_is_unknown(target: Target) -> None:
    sink = staged_sink(target, labels_kept_s=60)
    assert sink.commit("t", b'{"label":"t","count":2}') is Verdict.UNKNOWN
    assert target.settled == []
    assert sink.commit("e", b'{"label":"e","count":0}') is Verdict.COMMITTED
    target.hidden["t"] = [b"a"]
    assert sink.commit("t", b'{"label":"t","count":2}') is Verdict.LOST


def test_abort_is_idempotent_and_spares_a_commit(target: Target) -> None:
    sink = staged_sink(target)
    sink.prepare("t", TWO)
    for label in ("t", "t", "never-begun"):
        sink.abort(label)
    assert (target.hidden, target.notes) == ({}, {"t": "abort", "never-begun": "abort"})
    sink.commit("c", sink.prepare("c", TWO))
    with pytest.raises(weir.Conflict):
        sink.abort("c")


def test_an_empty_batch_does_not_reach_the_author(target: Target) -> None:
    target.before["stage"] = throw(AssertionError())
    assert staged_sink(target).deliver(batch([])) == []
