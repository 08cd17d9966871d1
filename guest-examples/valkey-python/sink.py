from dataclasses import dataclass
from functools import lru_cache
from typing import Annotated, Any, cast

import redis

import weir

# A failing script does not roll back, so the note follows the move.
SETTLE = """
if ARGV[1] == 'commit' and redis.call('HEXISTS', KEYS[1], KEYS[2]) == 0 then
  while redis.call('LMOVE', KEYS[2], KEYS[3], 'LEFT', 'RIGHT') do end end
redis.call('HSETNX', KEYS[1], KEYS[2], ARGV[1])
return redis.call('UNLINK', KEYS[2])"""


@lru_cache(maxsize=4096)
def prefix(size: int) -> bytes:
    return b"\r\n$%d\r\n" % size


@dataclass
class Config:
    server: Annotated[str, "The server, as host:port.", {"pattern": "^[^@/ ]+:[0-9]+$"}]
    list: Annotated[str, "The key of the list."]


@weir.export
class Valkey(weir.Staged):
    """Appends each record to a Valkey or Redis list."""

    name = "valkey-python"
    needs = (weir.Need.tcp("It connects to `server`."),)
    errors = {redis.AuthenticationError: weir.Refused, redis.ResponseError: weir.Refused}

    def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
        self.list = config.list
        # A large commit takes long. The SDK ends each wait before the call limit.
        url = f"redis://{config.server}"
        self.db = redis.Redis.from_url(url, decode_responses=True, socket_timeout=None)
        self.link: Any = self.db.connection_pool.get_connection()
        self.db.ping()
        return weir.Profile(f"valkey://{config.server}/{config.list}", gaps=True)

    def stage(self, label: str, batch: weir.Batch) -> None:
        # `self.db.rpush(label, *values)` does the same, at less than half the speed.
        words = [b"RPUSH", label.encode(), *[value or b"" for value in batch.values]]
        parts = [prefix(len(word)) + word for word in words]
        self.link.send_packed_command([b"".join([b"*%d" % len(words), *parts, b"\r\n"])])
        self.link.read_response()

    def staged(self, label: str) -> int:
        return self.db.llen(label)

    def settle(self, label: str, outcome: weir.Outcome) -> None:
        self.db.eval(SETTLE, 3, "weir:labels", label, self.list, outcome)

    def outcome(self, label: str) -> str | None:
        return cast(str | None, self.db.hget("weir:labels", label))
