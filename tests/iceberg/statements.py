"""Runs those of Spark's statements that the sink prints, with pyiceberg."""

import re
from typing import Any

from pyiceberg.types import IcebergType  # type: ignore[import-not-found]


def kind(spark: str) -> Any:
    return IcebergType.model_validate({"bigint": "long"}.get(spark, spark))


def alter(schema: Any, action: list[str]) -> None:
    match action:
        case ["ADD", "COLUMN" | "COLUMNS", column, spark, *_]:
            schema.add_column(column, kind(spark))
        case ["DROP", "COLUMN", column]:
            schema.delete_column(column)
        case ["RENAME", "COLUMN", column, "TO", new]:
            schema.rename_column(column, new)
        case ["ALTER", "COLUMN", column, "TYPE", spark]:
            schema.update_column(column, kind(spark))
        case _:
            raise ValueError(action)


def run(catalog: Any, statements: str) -> None:
    for statement in statements.split("; "):
        match re.sub(r"`|CAST\(", "", statement).split():
            case ["DROP", "TABLE", name]:
                catalog.drop_table(name)
            case ["ALTER", "TABLE", name, *action]:
                with catalog.load_table(name).update_schema() as schema:
                    alter(schema, action)
            case ["UPDATE", name, "SET", column, "=", former, "AS", _]:
                table = catalog.load_table(name)
                rows = table.scan().to_arrow()
                values = rows[former].cast(rows[column].type)
                table.overwrite(rows.set_column(rows.column_names.index(column), column, values))
            case _:
                raise ValueError(statement)
