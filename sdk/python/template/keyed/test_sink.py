"""`make test` runs these natively, without a host."""

from pathlib import Path

import pytest

import weir
from sink import Folder
from weir.testing import Driver, batch


def open_sink(folder: Path) -> Driver:
    return Driver(Folder, {"directory": str(folder)})


def stored(folder: Path) -> list[bytes]:
    return sorted(file.read_bytes() for file in folder.iterdir())


def test_a_replay_in_other_batches_adds_nothing(tmp_path: Path) -> None:
    open_sink(tmp_path).deliver(batch([b"a", b"b"]))
    open_sink(tmp_path).deliver(batch([b"a"]), batch([b"b", b"c"], first=1))
    assert stored(tmp_path) == [b"a\n", b"b\n", b"c\n"]


def test_splits_keep_their_records_apart(tmp_path: Path) -> None:
    open_sink(tmp_path).deliver(batch([b"a"], split="one"), batch([b"b"], split="two"))
    assert stored(tmp_path) == [b"a\n", b"b\n"]


def test_values_that_are_no_line_are_rejected(tmp_path: Path) -> None:
    rejections = open_sink(tmp_path).deliver(batch([None, b"a", b"b\nc"]))
    assert [rejection.index for rejection in rejections] == [0, 2]
    assert stored(tmp_path) == [b"a\n"]


def test_a_missing_folder_is_refused(tmp_path: Path) -> None:
    with pytest.raises(weir.Refused, match="grant"):
        open_sink(tmp_path / "missing")
