"""`make test` runs these natively, without a host. `make verify` also tests values and crashes."""

from pathlib import Path

import weir
from sink import Config, Folder
from weir.table import Action, Change, Column, DataType, Kind, Rows


def open_sink(folder: Path) -> Folder:
    sink = Folder()
    sink.open(Config(str(folder)), weir.Setup())
    return sink


def test_a_created_table_has_its_columns(tmp_path: Path) -> None:
    sink = open_sink(tmp_path)
    assert sink.read_table().columns == []
    column = Column("order id", *sink.choose_type(DataType(Kind.SIGNED, 32), is_key=False))
    statement = sink.statement(Change(Action.CREATE, [column]))
    assert statement
    sink.execute(statement)
    assert open_sink(tmp_path).read_table().columns == [column]


def test_rows_show_once_after_their_commit(tmp_path: Path) -> None:
    sink, transaction = open_sink(tmp_path), weir.Transaction("first")
    sink.begin(transaction)
    sink.write("first", Rows(1, [], json=b'{"price":1.50,"paid":true}\n'))
    handle = sink.precommit("first").handle
    assert list(sink.read_rows(["price"])) == []
    assert sink.commit(transaction, handle) is weir.Verdict.COMMITTED
    assert sink.commit(transaction, handle) is weir.Verdict.ALREADY_COMMITTED
    assert list(sink.read_rows(["price", "paid", "note"])) == [["1.50", "true", None]]
