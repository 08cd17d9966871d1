#!/usr/bin/env bash
# Runs a private Meilisearch server for tests, on a free port of 127.0.0.1. Its key is `weir-test-master-key`.
# If it is missing, installs it from conda-forge into a cache folder.
#
#   scripts/meilisearch.sh install                    installs the server
#   scripts/meilisearch.sh serve                      starts a server and prints its host:port. Exits when stdin closes
#   scripts/meilisearch.sh rows HOST:PORT INDEX       prints the documents as JSON lines; a missing index has none
#   scripts/meilisearch.sh set HOST:PORT INDEX JSON   changes the settings of an index, and creates a missing one
set -euo pipefail
. "$(dirname "$0")/common.sh"

version=1.5.1
dir=$server_cache/meilisearch-$version
key=weir-test-master-key

install() { conda_server "$dir" "meilisearch=$version"; }

client() { # rows|set HOST:PORT INDEX [JSON]
  python3 - "$key" "$@" <<'PY'
import http.client, json, sys, time

key, order, address, index, *body = sys.argv[1:]

def ask(method, path, body=None):
    server = http.client.HTTPConnection(address, timeout=60)
    server.request(method, path, body, {"Authorization": f"Bearer {key}", "Content-Type": "application/json"})
    return json.load(server.getresponse())

if order == "set":
    task = ask("PATCH", f"/indexes/{index}/settings", *body)["taskUid"]
    for _ in range(600):
        if (answer := ask("GET", f"/tasks/{task}"))["finishedAt"]:
            break
        time.sleep(0.1)
    sys.exit(answer["status"] != "succeeded" and str(answer))
# One request, because a write between two pages would shift the documents.
answer = ask("GET", f"/indexes/{index}/documents?limit=100000000")
if answer.get("code") != "index_not_found":
    sys.stdout.writelines(json.dumps(row) + "\n" for row in answer["results"])
PY
}

serve() {
  local address
  install
  address=127.0.0.1:$(free_port)
  folder=$(mktemp -d)
  cd "$folder"
  "$dir/bin/meilisearch" --no-analytics --http-addr "$address" --master-key "$key" --max-indexing-memory 256MiB > log 2>&1 < /dev/null &
  serve_child $! "$folder" "$address" client rows "$address" none
}

case ${1:-} in
  install) install ;;
  serve) serve ;;
  rows | set) client "$@" ;;
  *) die "usage: meilisearch.sh install | serve | rows HOST:PORT INDEX | set HOST:PORT INDEX JSON" ;;
esac
