"""Converts the calls of `weir:table/target` to those of a `TableInstance`."""

from wit_world.exports import target as wit
from wit_world.imports.weir_sink_types import Rejection

from ..instance import TableInstance
from ..table import Action, Change, Column, DataType, Fill, Kind, Rows, Values
from .exports import MAX_MESSAGE, Exports, _call, _lower_rejections, _text, _u32


class TableExports(Exports[TableInstance]):
    """The interfaces of a table sink."""

    @_call
    def read_table(self) -> wit.Table:
        table = self._opened().read_table()
        return wit.Table(
            _text(table.name, MAX_MESSAGE),
            [_lower_column(column) for column in table.columns],
            [str(name) for name in table.key],
            str(table.time_zone),
            _u32("max_name_bytes", table.max_name_bytes),
            bool(table.upserts),
            bool(table.takes_json),
        )

    @_call
    def choose_type(self, wanted: wit.DataType, is_key: bool) -> tuple[str, wit.DataType]:
        sql_type, held = self._opened().choose_type(_lift_type(wanted), is_key)
        return str(sql_type), _lower_type(held)

    @_call
    def statement(self, change: wit.Change) -> str | None:
        columns = [_lift_column(column) for column in change.columns]
        action = Action[change.action.name]
        lifted = Change(
            action, columns, change.key, change.new_name, change.default, change.standard_sql
        )
        statement = self._opened().statement(lifted)
        return None if statement is None else str(statement)

    @_call
    def execute(self, statement: str) -> None:
        self._opened().execute(statement)

    @_call
    def write(self, label: str, rows: wit.Rows) -> list[Rejection]:
        values = [
            Values(_lift_column(each.column), rows.count, each.validity, each.offsets, each.data)
            for each in rows.columns
        ]
        lifted = Rows(
            rows.count, values, rows.json, rows.key, rows.version, rows.updated, rows.deletes
        )
        return _lower_rejections(self._opened().write(label, lifted))

    @_call
    def read_rows(self, columns: list[str], page: int) -> list[list[str | None]]:
        return [list(row) for row in self._opened().read_rows(columns, page)]


def _lift_type(data_type: wit.DataType) -> DataType:
    return DataType(Kind[data_type.kind.name], data_type.size, data_type.scale)


def _lower_type(data_type: DataType) -> wit.DataType:
    size, scale = _u32("size", data_type.size), _u32("scale", data_type.scale)
    return wit.DataType(wit.Kind[data_type.kind.name], size, scale)


def _lift_column(column: wit.Column) -> Column:
    data_type, fill = _lift_type(column.data_type), Fill[column.fill.name]
    return Column(column.name, column.sql_type, data_type, column.not_null, fill)


def _lower_column(column: Column) -> wit.Column:
    data_type, fill = _lower_type(column.data_type), wit.Fill[column.fill.name]
    name, sql_type = str(column.name), str(column.sql_type)
    return wit.Column(name, sql_type, data_type, bool(column.not_null), fill)
