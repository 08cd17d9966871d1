"""Stands in for a schema registry until stdin closes, and prints its port.

Usage: registry.py SCHEMAS [CERTIFICATES USER:PASSWORD]

SCHEMAS is a folder with one Avro schema in each file, which is named after its id. A file
ID.json or SUBJECT.json is a whole answer.
With CERTIFICATES, the server demands TLS, a client certificate and the login.
"""

import base64
import http.server
import json
import pathlib
import ssl
import sys
import threading

schemas, *secure = sys.argv[1:]


class Registry(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        route, _, name = self.path.partition("?")[0].rpartition("/")
        file = pathlib.Path(schemas, name)
        whole = pathlib.Path(
            schemas, f"{route.split('/')[2] if '/versions' in route else name}.json"
        )
        login = base64.b64decode(self.headers.get("Authorization", "")[6:]).decode()
        if secure and login != secure[1]:
            status, answer = 401, {"error_code": 401, "message": f"{login} is unknown"}
        elif self.path == "/schemas/types":
            status, answer = 200, ["AVRO"]
        elif route == "/schemas/ids" and file.is_file():
            status, answer = 200, {"schema": file.read_text(encoding="utf-8")}
        elif whole.is_file():
            status, answer = 200, json.loads(whole.read_bytes())
        else:
            status, answer = 404, {"error_code": 40403, "message": "no such schema"}
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())

    def log_message(self, *_):
        pass


server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Registry)
if secure:
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=f"{secure[0]}/ca.pem")
    tls.load_cert_chain(f"{secure[0]}/server.pem", f"{secure[0]}/server.key")
    tls.verify_mode = ssl.CERT_REQUIRED
    server.socket = tls.wrap_socket(server.socket, server_side=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
print(server.server_port, flush=True)
sys.stdin.read()
