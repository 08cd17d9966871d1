"""Shows the host's system tests what the Python SDK delivers, and how it reaches a server."""

import socket
import ssl
import urllib.request
from dataclasses import dataclass
from datetime import datetime
from typing import Annotated, Literal
from zoneinfo import ZoneInfo

import weir


@dataclass
class Config:
    via: Annotated[Literal["tcp", "tls", "http"], "How to reach the server."]
    address: Annotated[str, "The server as host:port, or the URL for http."]


@weir.export
class Network(weir.Simple):
    """Sends a line for each record to a server."""

    name = "network-python"

    def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
        self.config = config
        offset = datetime.now(ZoneInfo("Asia/Shanghai")).strftime("%z")
        weir.warn(f"opened; Shanghai has {offset}")
        if weir.schema.ask():
            weir.schema.plan("planned")
        return weir.Profile(config.address, keys=True, timestamps=True, headers=True)

    def write(self, batch: weir.Batch) -> weir.Rejections:
        for c in weir.schema.columns():
            flags = f"{c.required:d}{c.key:d}{c.has_default:d}{c.metadata:d}"
            weir.warn(f"column {c.name}: {c.type} {flags}")
        lines, rejections = [], []
        for record in batch:
            if record.value == b"crash":
                raise RuntimeError("asked to crash")
            if record.value == b"reject":
                rejections.append(record.rejection("asked to"))
            else:
                lines.append(line(record))
        send = self.post if self.config.via == "http" else self.exchange
        if not send(b"".join(lines)):
            raise weir.Unavailable("the server did not answer ok")
        return rejections

    def post(self, lines: bytes) -> bool:
        with urllib.request.urlopen(self.config.address, lines) as response:
            return (response.status, response.read().strip()) == (200, b"ok")

    def exchange(self, lines: bytes) -> bool:
        host, _, port = self.config.address.rpartition(":")
        host = host.strip("[]")
        connection = socket.create_connection((host, int(port)))
        if self.config.via == "tls":
            connection = ssl.create_default_context().wrap_socket(connection, server_hostname=host)
        with connection, connection.makefile("rb") as answers:
            connection.sendall(lines + b"\n")
            return answers.readline() == b"ok\n"


def line(record: weir.Record) -> bytes:
    time = None if record.timestamp is None else b"%d" % record.timestamp
    headers = b",".join(name + b"=" + shown(value) for name, value in record.headers)
    fields = record.id.encode(), record.key, time, headers, record.value
    return b"\t".join(map(shown, fields)) + b"\n"


def shown(value: bytes | None) -> bytes:
    return b"-" if value is None else value
