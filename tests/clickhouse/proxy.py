"""A proxy in front of ClickHouse's HTTP handler, which injects faults into inserts.

It forwards bytes unchanged and as they arrive, so ClickHouse sees an interrupted body, and the
client sees an early response. An insert is a request whose parameter `query` begins with INSERT.
The proxy itself responds to these requests, in which N = 0 ends the fault:

  POST /drop-answers?every=N   closes the connection in place of each Nth status 200 for an insert
  POST /cut-bodies?every=N     closes the connection in the middle of each Nth insert's body
  POST /formats                prints the format of each insert with status 200 since the last call
"""

import contextlib
import itertools
import re
import socket
import socketserver
import threading
from collections.abc import Iterator
from urllib.parse import parse_qsl, urlsplit


class Fault:
    def __init__(self, every: int = 0) -> None:
        self.every = every
        self.occasions = itertools.count(1)

    def is_due(self) -> bool:
        return self.every > 0 and next(self.occasions) % self.every == 0


class Proxy(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, clickhouse: tuple[str, int]) -> None:
        super().__init__(("127.0.0.1", 0), Connection)
        self.clickhouse = clickhouse
        self.faults = {"/drop-answers": Fault(), "/cut-bodies": Fault()}
        self.formats: list[str] = []


class Connection(socketserver.StreamRequestHandler):
    server: Proxy
    disable_nagle_algorithm = True
    # The format of the insert that waits for its status, or empty.
    insert_format = ""

    def handle(self) -> None:
        with socket.create_connection(self.server.clickhouse) as self.upstream:
            self.upstream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            responses = threading.Thread(target=self.forward_responses, daemon=True)
            responses.start()
            # If ClickHouse stops reading, its response must still reach the client.
            with contextlib.suppress(OSError):
                while self.forward_request():
                    pass
                self.upstream.shutdown(socket.SHUT_RDWR)
            responses.join()

    def forward_request(self) -> bool:
        """Returns whether the connection stays open."""
        head = b""
        while not head.endswith(b"\r\n\r\n"):
            if not (line := self.rfile.readline()):
                return False
            head += line
        url = urlsplit(head.split()[1].decode())
        parameters = dict(parse_qsl(url.query))
        if url.path in self.server.faults:
            self.server.faults[url.path] = Fault(int(parameters["every"]))
            self.respond(head, "")
            return True
        if url.path == "/formats":
            formats, self.server.formats = self.server.formats, []
            self.respond(head, "\n".join(formats))
            return True
        query = parameters.get("query", "")
        self.insert_format = query.split()[-1] if query.startswith("INSERT") else ""
        is_cut = bool(self.insert_format) and self.server.faults["/cut-bodies"].is_due()
        self.upstream.sendall(head)
        for piece in self.body(head):
            if is_cut:
                self.connection.shutdown(socket.SHUT_RDWR)
                self.upstream.sendall(piece[: len(piece) // 2])
                return False
            self.upstream.sendall(piece)
        return True

    def body(self, head: bytes) -> Iterator[bytes]:
        """Yields each chunk with its framing, or else the whole body."""
        if length := re.search(rb"(?im)^content-length: *(\d+)", head):
            yield self.rfile.read(int(length[1]))
        elif re.search(rb"(?im)^transfer-encoding: *chunked", head):
            while (line := self.rfile.readline()).endswith(b"\n"):
                size = int(line, 16)
                yield line + self.rfile.read(size + 2)
                if size == 0:
                    return

    def respond(self, head: bytes, text: str) -> None:
        for _ in self.body(head):
            pass
        self.wfile.write(f"HTTP/1.1 200 OK\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())

    def forward_responses(self) -> None:
        with contextlib.suppress(OSError):
            while data := self.upstream.recv(1 << 16):
                if self.insert_format and data.startswith(b"HTTP/1.1 200"):
                    self.server.formats.append(self.insert_format)
                    if self.server.faults["/drop-answers"].is_due():
                        break
                self.connection.sendall(data)
        with contextlib.suppress(OSError):
            self.connection.shutdown(socket.SHUT_RDWR)
