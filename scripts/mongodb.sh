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
  python3 -m compileall -q "$pymongo" >&2
}

# MongoDB's own shell is not in that package.
client() { # rows|run HOST:PORT ARGUMENT
  PYTHONPATH=$pymongo python3 - "$@" <<'PY'
import json, math, sys
import pymongo

def plain(value):
    if isinstance(value, dict):
        return {name: plain(item) for name, item in value.items()}
    if isinstance(value, list):
        return [plain(item) for item in value]
    return json.dumps(value) if isinstance(value, float) and not math.isfinite(value) else value

order, address, argument = sys.argv[1:]
database = pymongo.MongoClient(address, directConnection=True).weir
if order == "run":
    database.command(json.loads(argument))
else:
    sys.stdout.writelines(json.dumps(plain(row)) + "\n" for row in database[argument].find())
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
