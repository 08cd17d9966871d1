"""`make test` runs these natively, without a host."""

from pathlib import Path

import pytest

import weir
from sink import Folder
from weir.testing import DeferredDriver, batch


def open_sink(folder: Path) -> DeferredDriver:
    return DeferredDriver(Folder, {"directory": str(folder)})


def stored(folder: Path) -> dict[str, bytes]:
    return {file.name: file.read_bytes() for file in folder.iterdir()}


def test_a_repeat_adds_nothing_and_a_new_key_adds_the_records_again(tmp_path: Path) -> None:
    for key in ["one", "one", "two"]:
        open_sink(tmp_path).send(key, batch([b"a"], split="east"), batch([b"b"], split="west"))
    assert stored(tmp_path) == {"one.jsonl": b"a\nb\n", "two.jsonl": b"a\nb\n"}


@pytest.mark.parametrize("value", [None, b"b\nc"])
def test_a_value_that_is_no_line_refuses_the_whole_part(
    tmp_path: Path, value: bytes | None
) -> None:
    with pytest.raises(weir.BadData, match="split:1"):
        open_sink(tmp_path).send("one", batch([b"a", value]))
    assert stored(tmp_path) == {}


def test_a_missing_folder_is_refused(tmp_path: Path) -> None:
    with pytest.raises(weir.Refused, match="grant"):
        open_sink(tmp_path / "missing")
