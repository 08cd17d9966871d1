"""Runs the sink natively, against a server of its own."""

import shutil
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import redis

import weir
from sink import Valkey
from weir.testing import Driver, batch


@pytest.fixture
def port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


@pytest.fixture
def db(port: int, tmp_path: Path) -> Iterator[redis.Redis]:
    program = shutil.which("valkey-server") or shutil.which("redis-server")
    assert program, "the test needs a server; on Debian: apt-get install redis-server"
    command = [program, "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE) as server:
        try:
            assert any(b"Ready to accept" in line for line in server.stdout or ())
            yield redis.Redis("127.0.0.1", port)
        finally:
            server.kill()


def open_sink(port: int) -> Driver:
    return Driver(Valkey, {"server": f"127.0.0.1:{port}", "list": "orders"})


def test_records_show_once_after_their_commit(db: redis.Redis, port: int) -> None:
    handle = open_sink(port).prepare("first", batch([b"a", None, b"\xff"]))
    assert not db.exists("orders")
    committer = open_sink(port)
    assert committer.commit("first", handle) is weir.Verdict.COMMITTED
    assert committer.commit("first", handle) is weir.Verdict.ALREADY_COMMITTED
    assert db.lrange("orders", 0, -1) == [b"a", b"", b"\xff"]


def test_a_failed_commit_can_be_repeated(db: redis.Redis, port: int) -> None:
    sink = open_sink(port)
    handle = sink.prepare("first", batch([b"a"]))
    db.set("orders", "no list")
    with pytest.raises(weir.Refused, match="WRONGTYPE"):
        sink.commit("first", handle)
    db.delete("orders")
    assert sink.commit("first", handle) is weir.Verdict.COMMITTED
    assert db.lrange("orders", 0, -1) == [b"a"]


def test_a_missing_server_is_unavailable(port: int) -> None:
    with pytest.raises(weir.Unavailable, match=r"sink\.py:\d+: ConnectionError"):
        open_sink(port)
