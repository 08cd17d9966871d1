"""Reads tables with pyiceberg and DuckDB. Arguments: CATALOG_URL STORE_URL.

For each line `TABLE VALUES` on stdin, it compares their full scans, and filters each column by that
many of its values. It answers with JSON: the column `id`, and what went wrong.
The line `rows TABLE` gets the rows in place of the ids, and `sql STATEMENTS` changes a table.
"""

import datetime
import importlib.resources
import itertools
import json
import sys
import traceback
import uuid
from collections.abc import Iterator
from typing import Any

import arrow_rows
import duckdb  # type: ignore[import-not-found]
import statements
from pyiceberg.catalog.rest import RestCatalog  # type: ignore[import-not-found]
from pyiceberg.expressions import EqualTo, IsNull  # type: ignore[import-not-found]

# As in scripts/s3.sh.
ACCESS_KEY, SECRET_KEY = "KEYOFTHETESTS", "SecretOfTheTests"


def open_duckdb(store: str) -> Any:
    offline = {"autoinstall_known_extensions": False, "autoload_known_extensions": False}
    database = duckdb.connect(config={**offline, "disable_database_invalidation": True})
    # DuckDB checks their signatures.
    for name in ["httpfs", "avro", "iceberg"]:
        folder = importlib.resources.files(f"duckdb_extension_{name}")
        database.load_extension(
            f"{folder}/extensions/v{duckdb.__version__}/{name}.duckdb_extension"
        )
    database.execute("set enable_progress_bar = false; set TimeZone = 'UTC'")
    database.execute(
        f"create secret (type s3, key_id '{ACCESS_KEY}', secret '{SECRET_KEY}', url_style 'path', "
        f"region 'us-east-1', endpoint '{store.removeprefix('http://')}', use_ssl false)"
    )
    return database


def spell(value: Any) -> str:
    if isinstance(value, datetime.datetime):
        return value.isoformat()
    return repr(str(value) if isinstance(value, uuid.UUID) else value)


def count(database: Any, query: str, given: list[Any]) -> int | str:
    try:
        return int(database.execute(f"select count(*) {query}", given).fetchone()[0])
    except duckdb.InternalException as error:
        return str(error).splitlines()[0]


def problems(table: Any, rows: Any, database: Any, values: int) -> Iterator[str]:
    source = f"from iceberg_scan('{table.metadata_location}')"
    other = database.sql(f"{source} order by id").to_arrow_table()
    for column in table.schema().columns:
        name, found = column.name, rows[column.name].to_pylist()
        if list(map(spell, found)) != list(map(spell, other[name].to_pylist())):
            yield f"the readers differ in {name}: {found[:9]} and {other[name][:9].to_pylist()}"
        if not column.field_type.is_primitive:
            continue
        # NaN equals nothing.
        distinct = dict.fromkeys(value for value in [None, *reversed(found)] if value == value)
        for value in itertools.islice(distinct, values + 1 if values else 0):
            test = IsNull(name) if value is None else EqualTo(name, value)
            condition, given = ("is null", []) if value is None else ("= ?", [value])
            counts = {"DuckDB": count(database, f'{source} where "{name}" {condition}', given)}
            # Arrow cannot compare UUIDs.
            if not isinstance(value, uuid.UUID):
                counts["pyiceberg"] = table.scan(test, selected_fields=("id",)).to_arrow().num_rows
            if set(counts.values()) != {found.count(value)}:
                yield f"{name} is {value!r} in {found.count(value)} rows, and filters find {counts}"


def obey(catalog: Any, database: Any, first: str, rest: str) -> list[Any]:
    if first == "sql":
        statements.run(catalog, rest)
        return [[], []]
    if first == "rows":
        return [arrow_rows.as_json(catalog.load_table(rest).scan().to_arrow()), []]
    table = catalog.load_table(first)
    rows = table.scan().to_arrow().sort_by("id")
    return [rows["id"].to_pylist(), list(problems(table, rows, database, int(rest)))]


def main(url: str, store: str) -> None:
    keys = {"s3.access-key-id": ACCESS_KEY, "s3.secret-access-key": SECRET_KEY}
    catalog = RestCatalog(
        "tests", uri=url, **keys, **{"s3.endpoint": store, "s3.region": "us-east-1"}
    )
    database = open_duckdb(store)
    print("ready", flush=True)
    for line in sys.stdin:
        try:
            answer = obey(catalog, database, *line.strip().split(maxsplit=1))
        # Other tests share this process.
        except Exception:
            answer = [[], [traceback.format_exc()]]
        print(json.dumps(answer), flush=True)


main(*sys.argv[1:])
