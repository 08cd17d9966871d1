#!/usr/bin/env bash
# Runs a private MongoDB server for tests, on a free port of 127.0.0.1. If it is missing, installs it
# from conda-forge into a cache folder.
#
#   scripts/mongodb.sh install                       installs the server and a client
#   scripts/mongodb.sh serve                         starts a server and prints its host:port. Exits when stdin closes
#   scripts/mongodb.sh rows HOST:PORT COLLECTION     prints a collection of the database `weir` as JSON lines
#   scripts/mongodb.sh run HOST:PORT JSON            runs a command in that database
set -euo pipefail
. "$(dirname "$0")/common.sh"

version=8.0
dir=$server_cache/mongodb-$version
pymongo=$cache/pymongo-4.15.3

install() {
  conda_server "$dir" "mongodb=$version"
  pip_packages "$pymongo" "pymongo==${pymongo##*-}"
  # Tests start the client hundreds of times, and Python may not keep what it compiles.
  python3 -m compileall -q "$pymongo/bson" >&2
}

# MongoDB's own shell is not in that package. Of pymongo, this takes only BSON, because the rest is slow to load.
client() { # rows|run HOST:PORT ARGUMENT
  PYTHONPATH=$pymongo python3 - "$@" <<'PY'
import json, math, socket, struct, sys
import bson

def plain(value):
    if isinstance(value, dict):
        return {name: plain(item) for name, item in value.items()}
    if isinstance(value, list):
        return [plain(item) for item in value]
    return json.dumps(value) if isinstance(value, float) and not math.isfinite(value) else value

order, address, argument = sys.argv[1:]
server = socket.create_connection(tuple(address.split(":")), timeout=60)
answers = server.makefile("rb")

def ask(command):
    header = struct.Struct("<4iIB")  # of an OP_MSG: size, two ids, opcode, flags, kind of section
    body = bson.encode(command | {"$db": "weir"})
    server.sendall(header.pack(header.size + len(body), 0, 0, 2013, 0, 0) + body)
    answer = bson.decode(answers.read(header.unpack(answers.read(header.size))[0] - header.size))
    return answer if answer["ok"] else sys.exit(str(answer))

if order == "run":
    ask(json.loads(argument))
    sys.exit()
command = {"find": argument}
while command:
    cursor = ask(command)["cursor"]
    rows = cursor.get("firstBatch") or cursor.get("nextBatch", [])
    sys.stdout.writelines(json.dumps(plain(row)) + "\n" for row in rows)
    command = cursor["id"] and {"getMore": cursor["id"], "collection": argument}
PY
}

serve() {
  local port
  install
  port=$(free_port)
  folder=$(mktemp -d)
  "$dir/bin/mongod" --bind_ip 127.0.0.1 --port "$port" --nounixsocket --dbpath "$folder" --wiredTigerCacheSizeGB 0.25 \
    --setParameter diagnosticDataCollectionEnabled=false > "$folder/log" 2>&1 < /dev/null &
  serve_child $! "$folder" "127.0.0.1:$port" grep -q 'Waiting for connections' "$folder/log"
}

case ${1:-} in
  install) install ;;
  serve) serve ;;
  rows | run) client "$@" ;;
  *) die "usage: mongodb.sh install | serve | rows HOST:PORT COLLECTION | run HOST:PORT JSON" ;;
esac
