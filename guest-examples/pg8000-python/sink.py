from dataclasses import asdict, dataclass

from pg8000.native import Connection, InterfaceError

import weir

INSERT = """
    insert into records select unnest(cast(:ids as text[])), unnest(cast(:lines as text[]))
    on conflict (id) do update set line = excluded.line
"""


@dataclass
class Config:
    host: str
    database: str
    user: str
    password: str
    port: int = 5432


@weir.export
class Rows(weir.Keyed):
    """Stores each record in the table `records (id text primary key, line text)`."""

    name = "pg8000-python"
    needs = [weir.Need.tcp("It connects to `host`.")]
    errors = {InterfaceError: weir.Unavailable}

    def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
        self.connection = Connection(**asdict(config))
        target = f"postgres://{config.host}:{config.port}/{config.database}"
        return weir.Profile(target, max_batch_records=500, gaps=True)

    def put(self, batch: weir.Batch) -> list[weir.Rejection]:
        rows, rejections = {}, []
        for record in batch:
            line = (record.value or b"").decode(errors="replace")
            if line.encode() == record.value and "\0" not in line:
                rows[record.hash] = line
            else:
                rejections.append(record.rejection("the record is null, or no text"))
        self.connection.run(INSERT, ids=list(rows), lines=list(rows.values()))
        return rejections
