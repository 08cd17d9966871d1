from array import array
from datetime import UTC, date, datetime
from decimal import Decimal

from weir import BadData, Rejection
from weir.table import Column, DataType, Kind, Rows, Values

COUNT = 9
ALL_BUT_THE_FIRST = bytes([0b1111_1110, 1])


def values(kind: Kind, data: bytes, offsets: range = range(0)) -> Values:
    return Values(Column("c", "", DataType(kind)), COUNT, ALL_BUT_THE_FIRST, offsets, data)


ROWS = Rows(
    COUNT,
    [
        values(Kind.SIGNED, array("q", range(0, -COUNT, -1)).tobytes()),
        values(Kind.BOOLEAN, bytes([0, 1])),
        values(Kind.DECIMAL, b"012345678", range(COUNT + 1)),
        values(Kind.DATE, array("i", [-1] * COUNT).tobytes()),
        values(Kind.TIMESTAMP, array("q", range(COUNT)).tobytes()),
    ],
    json=b"".join(b'{"n":%d}\n' % number for number in range(COUNT)),
    delete_bitmap=bytes([0b10, 1]),
)


def test_the_buffers_become_objects() -> None:
    rows = list(ROWS)
    assert rows[0] == (None,) * 5
    assert rows[8] == (
        -8,
        True,
        Decimal(8),
        date(1969, 12, 31),
        datetime(1970, 1, 1, 0, 0, 0, 8, UTC),
    )
    assert [index for index, is_delete in enumerate(ROWS.deletes) if is_delete] == [1, 8]


def test_isolate_writes_all_other_rows_in_their_order() -> None:
    written: list[object] = []

    def attempt(rows: Rows) -> None:
        if any(row[0] in (-2, -7) for row in rows):
            raise BadData("refused")
        written.extend(zip(rows, rows.deletes, rows.json.splitlines(), strict=True))

    assert ROWS.isolate(attempt) == [Rejection(2, "refused"), Rejection(7, "refused")]
    whole = zip(ROWS, ROWS.deletes, ROWS.json.splitlines(), strict=True)
    assert written == [row for index, row in enumerate(whole) if index not in (2, 7)]
