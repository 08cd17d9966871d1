"""Runs ClickHouse behind the proxy until stdin closes, and prints the proxy's host:port.

Usage: server.py LIBCHDB FOLDER

The library contains the program clickhouse-local, which can start the HTTP handler of ClickHouse's
server. It starts neither the queue for asynchronous inserts nor the port for replication. So it
runs each insert synchronously, and a replicated table stays read-only.
"""

import ctypes
import os
import socket
import sys
import threading
import time
from pathlib import Path

from proxy import Proxy

START_TIMEOUT_S = 120


def run_clickhouse(library: str, folder: str) -> None:
    """Ends the process if ClickHouse fails."""
    # The listener ends with the last query, so that query reads a pipe that stays empty.
    pipe, _ = os.pipe()
    arguments = [
        "clickhouse",
        f"--config-file={Path(__file__).resolve().with_name('config.xml')}",
        f"--path={folder}",
        f"--query=SYSTEM START LISTEN HTTP; SELECT count() FROM file({pipe}, LineAsString)",
    ]
    try:
        chdb = ctypes.CDLL(library)
        chdb.chdb_query_cmdline.restype = ctypes.c_void_p
        chdb.chdb_result_error.restype = ctypes.c_char_p
        argv = (ctypes.c_char_p * len(arguments))(*map(os.fsencode, arguments))
        result = ctypes.c_void_p(chdb.chdb_query_cmdline(len(arguments), argv))
        print(f"ClickHouse has ended: {chdb.chdb_result_error(result)}", file=sys.stderr)
    except OSError as error:
        print(error, file=sys.stderr)
    finally:
        os._exit(1)


def is_listening(address: tuple[str, int]) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(address) == 0


def main(library: str, folder: str) -> None:
    address = ("127.0.0.1", int(os.environ["SERVER_PORT"]))
    threading.Thread(target=run_clickhouse, args=(library, folder), daemon=True).start()
    deadline = time.monotonic() + START_TIMEOUT_S
    while not is_listening(address):
        if time.monotonic() > deadline:
            sys.exit(f"ClickHouse did not start within {START_TIMEOUT_S} seconds")
        time.sleep(0.05)
    proxy = Proxy(address)
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    print(f"127.0.0.1:{proxy.server_address[1]}", flush=True)
    sys.stdin.read()
    # The data is temporary, so ClickHouse needs no orderly shutdown.
    os._exit(0)


if len(sys.argv) != 3:
    sys.exit(__doc__)
main(sys.argv[1], sys.argv[2])
