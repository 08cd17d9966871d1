"""A target for write.sh: prints its port, and serves until stdin closes.

It refuses the part with order 30. It appends each other request to a file, as [key, body].
"""

import json
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        is_refused = '"id":30,' in body
        if not is_refused:
            with Path(sys.argv[1]).open("a", encoding="utf-8") as requests:
                print(json.dumps([self.headers["Idempotency-Key"].strip('"'), body]), file=requests)
        self.send_response(422 if is_refused else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()


server = HTTPServer(("127.0.0.1", 0), Handler)
threading.Thread(target=server.serve_forever, daemon=True).start()
print(server.server_port, flush=True)
sys.stdin.read()
