"""`make test` runs these natively, without a host."""

from pathlib import Path

import pytest

from sink import Folder
from weir.testing import Driver, batch, types

LAMP = b'{"id":1,"item":"lamp","__deleted":false}'
KETTLE = b'{"id":1,"item":"kettle","__deleted":false}'
GONE = b'{"id":1,"__deleted":true}'


@pytest.fixture
def sink(tmp_path: Path) -> Driver:
    types("id: long key", "item: string")
    return Driver(Folder, {"directory": str(tmp_path), "deleted": "__deleted"})


def rows(folder: Path) -> list[bytes]:
    return sorted(file.read_bytes() for file in folder.iterdir())


def test_an_update_replaces_its_row(sink: Driver, tmp_path: Path) -> None:
    sink.deliver(batch([LAMP]), batch([KETTLE]))
    assert rows(tmp_path) == [b'{"id":1,"item":"kettle"}\n']


def test_a_delete_removes_its_row_and_may_come_again(sink: Driver, tmp_path: Path) -> None:
    assert sink.deliver(batch([LAMP]), batch([GONE]), batch([GONE])) == []
    assert rows(tmp_path) == []


def test_a_record_without_its_key_is_rejected(sink: Driver) -> None:
    rejections = sink.deliver(batch([LAMP, b'{"item":"lamp","__deleted":false}']))
    assert [rejection.index for rejection in rejections] == [1]
