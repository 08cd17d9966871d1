"""Serves ClickHouse's engine over HTTP until stdin closes, and prints its host:port.

Usage: front.py FOLDER PASSWORD

It follows the documented HTTP interface: the statement is the parameter `query` and then the body,
and other parameters are settings. `POST /drop-answers?every=N` is its own: from then on, it runs
each Nth insert, and closes the connection without an answer. `POST /formats` is its own too, and
prints the format of each insert that has succeeded since the last such request.
"""

import base64
import gzip
import http.server
import pathlib
import re
import sys
import threading
import urllib.parse

from chdb.session import Session

CONFIG = (
    "<clickhouse><send_crash_reports><enabled>false</enabled></send_crash_reports></clickhouse>"
)
# The server answers 400 for errors of parsing, 404 for a missing table, and 500 for most others.
STATUSES = {6: 400, 26: 400, 27: 400, 41: 400, 62: 400, 72: 400, 117: 400, 60: 404}

folder, password = pathlib.Path(sys.argv[1]), sys.argv[2]
(folder / "config.xml").write_text(CONFIG, encoding="utf-8")
session = Session(f"{folder / 'data'}?config-file={folder / 'config.xml'}")
# The session has one set of settings, so requests take turns.
turn = threading.Lock()
drops = {"every": 0, "inserts": 0}
formats = []


def run(statement, settings):
    """Returns the result as tab-separated text, unless the statement names a format."""
    named = re.search(rb"\sFORMAT (\w+)\s*$", statement[-100:])
    # Unlike the server, the library ends the data of an insert at two line feeds.
    if binary := re.match(rb"(INSERT .*) (FORMAT RowBinary\w*)\n", statement):
        rows = folder / "rows.bin"
        rows.write_bytes(statement[binary.end() :])
        statement = b"%s FROM INFILE '%s' %s" % (binary[1], bytes(rows), binary[2])
        named = None
    try:
        for name, value in settings.items():
            quoted = value.replace("\\", "\\\\").replace("'", "\\'")
            session.query(f"SET `{name}` = '{quoted}'")
        return session.query(statement, named[1].decode() if named else "TabSeparated").bytes()
    finally:
        for name in settings:
            session.query(f"SET `{name}` = DEFAULT")


class Front(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_HEAD(self):
        self.answer(200)

    def do_POST(self):
        url = urllib.parse.urlsplit(self.path)
        settings = dict(urllib.parse.parse_qsl(url.query))
        settings.pop("query_id", None)
        try:
            body = self.body()
        except ValueError:
            self.close_connection = True
            return
        if self.login() != f"weir:{password}":
            self.answer(403, b"Code: 516. Authentication failed", 516)
            return
        with turn:
            if url.path == "/drop-answers":
                drops.update(every=int(settings["every"]), inserts=0)
                self.answer(200)
            elif url.path == "/formats":
                self.answer(200, b"\n".join(formats))
                formats.clear()
            else:
                self.query(settings.pop("query", "").encode() + b"\n" + body, settings)

    def login(self):
        if basic := self.headers["Authorization"]:
            return base64.b64decode(basic.removeprefix("Basic ")).decode()
        return f"{self.headers['X-ClickHouse-User']}:{self.headers['X-ClickHouse-Key']}"

    def query(self, statement, settings):
        try:
            result = run(statement, settings)
        except RuntimeError as error:
            found = re.search(r"Code: (\d+)", str(error))
            code = int(found[1]) if found else 1000
            self.answer(STATUSES.get(code, 500), str(error).encode(), code)
            return
        if insert := re.match(rb"INSERT .* FORMAT (\w+)\n", statement):
            formats.append(insert[1])
        if drops["every"] and statement.startswith(b"INSERT"):
            drops["inserts"] += 1
            if drops["inserts"] % drops["every"] == 0:
                self.close_connection = True
                return
        self.answer(200, result)

    def body(self):
        """Raises ValueError if the body breaks off."""
        if self.headers["Transfer-Encoding"] == "chunked":
            body = b""
            while chunk := self.exactly(int(self.rfile.readline(), 16) + 2)[:-2]:
                body += chunk
        else:
            body = self.exactly(int(self.headers["Content-Length"] or 0))
        return gzip.decompress(body) if self.headers["Content-Encoding"] == "gzip" else body

    def exactly(self, length):
        data = self.rfile.read(length)
        if len(data) < length:
            raise ValueError("the body breaks off")
        return data

    def answer(self, status, body=b"", code=None):
        self.send_response(status)
        self.send_header("X-ClickHouse-Summary", "{}")
        if code:
            self.send_header("X-ClickHouse-Exception-Code", str(code))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Front)
threading.Thread(target=server.serve_forever, daemon=True).start()
print(f"127.0.0.1:{server.server_port}", flush=True)
sys.stdin.read()
with turn:
    session.close()
