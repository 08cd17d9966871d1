import re
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass
from typing import Any

from pg8000.native import Connection, DatabaseError, InterfaceError, identifier, literal

import weir
from weir.table import Column, DataType, Definition, Fill, Kind, Rows

KINDS = {"bool": Kind.BOOLEAN, "int2": Kind.SIGNED, "int4": Kind.SIGNED, "int8": Kind.SIGNED}
KINDS |= {"numeric": Kind.DECIMAL, "float4": Kind.FLOAT, "float8": Kind.DOUBLE, "text": Kind.TEXT}
KINDS |= {"varchar": Kind.TEXT, "bpchar": Kind.TEXT, "bytea": Kind.BYTES, "uuid": Kind.UUID}
KINDS |= {"jsonb": Kind.JSON, "json": Kind.JSON, "date": Kind.DATE, "time": Kind.TIME}
KINDS |= {"timestamp": Kind.LOCAL_TIMESTAMP, "timestamptz": Kind.TIMESTAMP}
ERRORS = {"22": weir.BadData, "23": weir.BadData, "28": weir.Refused, "42": weir.Refused}
COLUMNS = """select attname, format_type(atttypid, atttypmod), typname, attnotnull, case
    when attgenerated <> '' then 'GENERATED' when pg_get_serial_sequence(:t, attname) is not null
    then 'SEQUENCE' when atthasdef then 'DEFAULT' else 'NULL' end, array_position(conkey, attnum)
    from pg_attribute join pg_type on pg_type.oid = atttypid left join pg_constraint
    on conrelid = attrelid and contype = 'p' where attrelid = to_regclass(:t) and attnum > 0
    order by attnum"""
# A transaction inserts its label as committed. An abort inserts it first, or waits for its end.
LABELS = """select pg_advisory_xact_lock(hashtext('weir_labels'));
    create table if not exists weir_labels (label text primary key, committed bool)"""
CLAIM = "insert into weir_labels values (:label, :committed) on conflict do nothing returning 1"
SOURCE = """select {}, ordinality, get_bit(:deletes::bytea, ordinality::int - 1) = 1 as is_delete
    from rows from (json_to_recordset(:rows) as ({})) with ordinality"""
BYTES = "decode(encode({0}, 'escape'), 'base64') as {0}"


@dataclass
class Config:
    host: str
    database: str
    user: str
    password: str
    table: str
    port: int = 5432
    tls: bool = True


@weir.export
class Postgres(weir.Table):
    """Writes to a PostgreSQL table, in prepared transactions."""

    name = "postgres-python"
    handle_formats = ("empty/1",)
    needs = (weir.Need.tcp("It connects to `host`."),)
    errors = {InterfaceError: weir.Unavailable}

    def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
        login = asdict(config) | {"startup_params": {"lock_timeout": "5s", "DateStyle": "ISO"}}
        self.table = identifier(login.pop("table"))
        self.db = Connection(ssl_context=None if login.pop("tls") else False, **login)
        return weir.Profile("postgres://{host}:{port}/{database}/{table}".format(**asdict(config)))

    def execute(self, statement: str, **parameters: object) -> Any:
        try:
            return self.db.run(statement, **parameters)
        except DatabaseError as error:
            code, message = error.args[0]["C"], error.args[0]["M"]
            cause = weir.Cause.LOCK_CONFLICT if code in ("40P01", "55P03") else None
            raise ERRORS.get(code[:2], weir.Unavailable)(message, code=code, cause=cause) from None

    def read_table(self) -> Definition:
        columns, key = [], dict[int, str]()
        for name, sql, base, not_null, fill, place in self.execute(COLUMNS, t=self.table):
            kind = Kind.JSON if sql.endswith("[]") else KINDS.get(base, Kind.OTHER)
            limits = [int(number) for number in re.findall(r"\d+", sql)]
            limits = [8 * int(base[3:])] if kind is Kind.SIGNED else limits
            limits = [0, *(limits or [6])] if base.startswith("time") else limits
            columns.append(Column(name, sql, DataType(kind, *limits), not_null, Fill[fill]))
            key |= {place: name} if place else {}
        names, [[zone]] = [key[place] for place in sorted(key)], self.execute("show timezone")
        return Definition(self.table, columns, names, zone, 63, upserts=True, takes_json=True)

    def choose_type(self, wanted: DataType, is_key: bool) -> tuple[str, DataType]:
        sql = next(name for name, kind in KINDS.items() if kind is wanted.kind)
        if wanted.kind is Kind.DECIMAL and wanted.size:
            sql += f"({wanted.size},{wanted.scale})"
        return f"int{wanted.size // 8}" if wanted.kind is Kind.SIGNED else sql, wanted

    def begin(self, transaction: weir.Transaction) -> None:
        self.execute(f"rollback; begin; {LABELS}; commit; begin; savepoint rows")
        if not self.execute(CLAIM, label=transaction.label, committed=True):
            raise weir.Conflict(f"the label {transaction.label} is taken")

    def write(self, label: str, rows: Rows) -> weir.Rejections:
        return rows.isolate(self.apply)

    def apply(self, rows: Rows) -> None:
        self.execute("release rows; savepoint rows")
        try:
            for statement in statements(self.table, rows):
                array = "[" + rows.json.decode().rstrip().replace("\n", ",") + "]"
                self.execute(statement, rows=array, deletes=rows.delete_bitmap)
        except weir.BadData:
            self.execute("rollback to rows")
            raise

    def precommit(self, label: str) -> weir.Prepared:
        self.execute(f"prepare transaction {literal(label)}")
        return weir.Prepared()

    def commit(self, transaction: weir.Transaction, handle: bytes) -> weir.Verdict:
        if handle:
            raise weir.Broken(f"the handle does not belong to {transaction.label}")
        return self.settle("commit", transaction.label)

    def abort(self, transaction: weir.Transaction) -> None:
        if self.settle("rollback", transaction.label) is weir.Verdict.ALREADY_COMMITTED:
            raise weir.Conflict(f"{transaction.label} is committed")

    def settle(self, action: str, label: str) -> weir.Verdict:
        self.execute(f"rollback; begin; {LABELS}; commit")
        if self.execute("select 1 from pg_prepared_xacts where gid = :label", label=label):
            self.execute(f"{action} prepared {literal(label)}")
            if action == "commit":
                return weir.Verdict.COMMITTED
        self.execute(CLAIM, label=label, committed=False)
        [[found]] = self.execute("select committed from weir_labels where label = :l", l=label)
        return weir.Verdict.ALREADY_COMMITTED if found else weir.Verdict.LOST

    def read_rows(self, columns: Sequence[str]) -> Iterable[Any]:
        texts = ", ".join(f"{identifier(name)}::text" for name in columns)
        self.execute(f"close all; declare r cursor with hold for select {texts} from {self.table}")
        while rows := self.execute("fetch 1000 from r"):
            yield from rows


def statements(table: str, rows: Rows) -> Iterable[str]:
    names = [identifier(column.name) for column in rows.columns]
    pairs = [(name, column.sql_type) for name, column in zip(names, rows.columns, strict=True)]
    values = ", ".join(BYTES.format(name) if sql == "bytea" else name for name, sql in pairs)
    source = SOURCE.format(values, ", ".join(map(" ".join, pairs)))
    insert = f"({', '.join(names)}) overriding system value"
    if not rows.key:
        yield f"insert into {table} {insert} select {', '.join(names)} from ({source}) s"
        return
    key, version = ", ".join(map(identifier, rows.key)), rows.version and identifier(rows.version)
    same = " and ".join("t.{0} = s.{0}".format(identifier(name)) for name in rows.key)
    newer = f"(t.{version} > s.{version}) is not true" if version else "true"
    new = [f"{n} = {f's.{n}' if n in names else 'default'}" for n in map(identifier, rows.updated)]
    update = f"update set {', '.join(new)}" if new else "do nothing"
    yield f"delete from {table} t using ({source}) s where is_delete and {same} and {newer}"
    yield f"""merge into {table} t using (select distinct on ({key}) * from ({source}) s
        order by {key}, {version or "ordinality"} desc, ordinality desc) s on {same}
        when matched and not is_delete and {newer} then {update}
        when not matched and not is_delete then insert {insert} values (s.{", s.".join(names)})"""
