"""`make test` runs these natively, without a host."""

from pathlib import Path

import pytest

import weir
from sink import Folder
from weir.testing import Driver, batch


def open_sink(folder: Path) -> Driver:
    return Driver(Folder, {"directory": str(folder)})


def visible(folder: Path) -> bytes:
    return b"".join(file.read_bytes() for file in folder.glob("*.jsonl"))


def test_records_show_once_after_their_commit(tmp_path: Path) -> None:
    handle = open_sink(tmp_path).prepare("first", batch([b"a", b"b"]), batch([b"c"]))
    assert visible(tmp_path) == b""
    committer = open_sink(tmp_path)
    assert committer.commit("first", handle) is weir.Verdict.COMMITTED
    assert committer.commit("first", handle) is weir.Verdict.ALREADY_COMMITTED
    with pytest.raises(weir.Conflict):
        committer.abort("first")
    assert visible(tmp_path) == b"a\nb\nc\n"


def test_an_aborted_transaction_is_not_called_committed(tmp_path: Path) -> None:
    sink = open_sink(tmp_path)
    handle = sink.prepare("first", batch([b"a"]))
    sink.abort("first")
    assert sink.commit("first", handle) is weir.Verdict.UNKNOWN
    assert list(tmp_path.iterdir()) == []


def test_a_transaction_whose_file_was_removed_fails(tmp_path: Path) -> None:
    sink = open_sink(tmp_path)
    sink.begin("first")
    sink.invoke("first", batch([b"a"]))
    (tmp_path / ".first.pending").unlink()
    with pytest.raises(weir.Error):
        sink.invoke("first", batch([b"b"]))


def test_values_that_are_no_line_are_rejected(tmp_path: Path) -> None:
    rejections = open_sink(tmp_path).deliver(batch([None, b"a", b"b\nc"]))
    assert [rejection.index for rejection in rejections] == [0, 2]
    assert visible(tmp_path) == b"a\n"


def test_a_missing_folder_is_refused(tmp_path: Path) -> None:
    with pytest.raises(weir.Refused, match="grant"):
        open_sink(tmp_path / "missing")
