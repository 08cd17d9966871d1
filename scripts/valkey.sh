#!/usr/bin/env bash
# Runs a private Valkey or Redis server for tests, on a free port of 127.0.0.1. It keeps its data in
# memory only. If the machine has neither, it unpacks Debian's Redis into the cache folder.
#
#   scripts/valkey.sh serve                starts a server and prints its host:port. Exits when stdin closes
#   scripts/valkey.sh serve-tls DIR        the same, with TLS and the password `secret`; it writes its certificates into DIR
#   scripts/valkey.sh list HOST:PORT KEY   prints a list, one item on each line
set -euo pipefail
. "$(dirname "$0")/common.sh"

serve() { # [DIR]
  local server port listener
  tools valkey
  server=$(command -v valkey-server || command -v redis-server)
  port=$(free_port)
  folder=$(mktemp -d)
  listener=(--port "$port")
  if [ $# = 1 ]; then
    certificates "$1"
    listener=(--port 0 --tls-port "$port" --tls-cert-file "$1/server.pem" --tls-key-file "$1/server.key" --tls-auth-clients no --requirepass secret)
  fi
  "$server" --bind 127.0.0.1 "${listener[@]}" --dir "$folder" --save '' > "$folder/log" < /dev/null &
  serve_child $! "$folder" "127.0.0.1:$port" grep -q 'Ready to accept connections' "$folder/log"
}

case ${1:-} in
  serve) serve ;;
  serve-tls) serve "$(realpath "$2")" ;;
  list) exec "$(command -v valkey-cli || echo redis-cli)" -h "${2%:*}" -p "${2##*:}" --raw lrange "$3" 0 -1 ;;
  *) die "usage: valkey.sh serve | serve-tls DIR | list HOST:PORT KEY" ;;
esac
