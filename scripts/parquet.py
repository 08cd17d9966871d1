"""Reads and writes Parquet with other programs than Weir. parquet.sh installs them, and runs this.

  parquet.py table duckdb|pyarrow PLACE   prints the columns and the rows of all files, as JSON
  parquet.py json PLACE                   prints each row as a line of JSON, quickly, with DuckDB
  parquet.py each FOLDER                  the same with pyarrow, for files of different schemas
  parquet.py digest PLACE                 prints the number of rows, and a hash of them
  parquet.py convert JSONL FILE COLUMNS NAME=TYPE...   converts a file with DuckDB, in one thread
  parquet.py sql STATEMENTS               runs them in DuckDB, in one thread
  parquet.py sql-on-all-cores STATEMENTS  the same with the default number of threads

PLACE is a folder, or `ENDPOINT BUCKET/PATH ACCESS_KEY SECRET_KEY`. The readers find the files
themselves, and take columns from folders such as `day=1`.
"""

import decimal
import json
import pathlib
import sys
import tempfile

import arrow_rows


def connect(**settings):
    import duckdb

    offline = {"autoinstall_known_extensions": False, "autoload_known_extensions": False}
    database = duckdb.connect(config=offline | settings)
    database.execute("set enable_progress_bar = false")
    return database


def bucket(endpoint, access_key, secret_key):
    from pyarrow.fs import S3FileSystem

    return S3FileSystem(
        endpoint_override=endpoint, access_key=access_key, secret_key=secret_key, region="us-east-1"
    )


def in_duckdb(place):
    """A database whose view `found` has the rows of all files, or None without a file."""
    database, folder = connect(), place[0]
    database.execute("set TimeZone = 'UTC'")
    if len(place) > 1:
        from fsspec.implementations.arrow import ArrowFSWrapper

        endpoint, path, *keys = place
        database.register_filesystem(ArrowFSWrapper(bucket(endpoint, *keys)))
        folder = f"s3://{path}"
    pattern = quoted(f"{folder}/**/*.parquet", "'")
    if not database.execute(f"from glob({pattern})").fetchall():
        return None
    database.execute(f"create view found as from read_parquet({pattern}, hive_partitioning = true)")
    return database


def quoted(text, mark):
    return mark + text.replace(mark, 2 * mark) + mark


def with_duckdb(place):
    return in_duckdb(place).sql("from found").to_arrow_table()


def with_pyarrow(place):
    import pyarrow.parquet

    if len(place) == 1:
        return pyarrow.parquet.read_table(place[0])
    endpoint, path, *keys = place
    return pyarrow.parquet.read_table(path, filesystem=bucket(endpoint, *keys))


def spell(value):
    return format(value, "f") if isinstance(value, decimal.Decimal) else str(value)


def texts(column):
    """Each value as text with all its digits. A time is in UTC."""
    import pyarrow

    if pyarrow.types.is_timestamp(column.type):
        column = column.cast(pyarrow.timestamp(column.type.unit))
    return [None if value is None else spell(value) for value in column.to_pylist()]


def table(reader, *place):
    found = {"duckdb": with_duckdb, "pyarrow": with_pyarrow}[reader](place)
    columns = [[field.name, str(field.type)] for field in found.schema]
    json.dump([columns, list(zip(*map(texts, found.columns), strict=True))], sys.stdout)


def json_lines(*place):
    database = in_duckdb(place)
    if database is None:
        return
    # A time with a zone would get an offset.
    casts = {
        quoted(name, '"'): "::timestamp" * kind.startswith("TIMESTAMP")
        for name, kind, *_ in database.execute("describe found").fetchall()
    }
    columns = ", ".join(f"{name}{cast} as {name}" for name, cast in casts.items())
    lines = database.execute(f"select to_json(line) from (select {columns} from found) line")
    while some := lines.fetchmany(10_000):
        sys.stdout.write("".join(f"{line}\n" for (line,) in some))


def each(folder: str) -> None:
    for path in pathlib.Path(folder).glob("*.parquet"):
        print(*arrow_rows.as_json(with_pyarrow([path])), sep="\n")


def digest(*place):
    with tempfile.TemporaryDirectory() as folder:
        if len(place) > 1:
            from pyarrow.fs import copy_files

            # Through fsspec, DuckDB sometimes gets wrong bytes of a large file, whoever wrote it.
            copy_files(place[1], folder, source_filesystem=bucket(place[0], *place[2:]))
            place = (folder,)
        query = "select count(*), sum(hash(*columns(*))) from found"
        print(*in_duckdb(place).execute(query).fetchone())


def convert(source, target, selection, *columns):
    types, database = dict(column.split("=") for column in columns), connect(threads=1)
    database.read_json(source, format="newline_delimited", columns=types).create_view("given")
    database.execute(f"copy (select {selection} from given) to " + quoted(target, "'"))


def sql(statements: str) -> None:
    connect(threads=1).execute(statements)


def sql_on_all_cores(statements: str) -> None:
    connect().execute(statements)


COMMANDS = {
    "table": table,
    "json": json_lines,
    "each": each,
    "digest": digest,
    "convert": convert,
    "sql": sql,
    "sql-on-all-cores": sql_on_all_cores,
}
if len(sys.argv) < 3 or sys.argv[1] not in COMMANDS:
    sys.exit(__doc__)
COMMANDS[sys.argv[1]](*sys.argv[2:])
