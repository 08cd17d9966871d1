#!/usr/bin/env bash
# Runs a private Valkey or Redis server for tests, on a free port of 127.0.0.1. It keeps its data in
# memory only.
#
#   scripts/valkey.sh install              installs Debian's Redis if there is neither server
#   scripts/valkey.sh serve                starts a server and prints its host:port. Exits when stdin closes
#   scripts/valkey.sh list HOST:PORT KEY   prints a list, one item on each line
set -euo pipefail
. "$(dirname "$0")/common.sh"

# Prints the server's path. Runs in a subshell, so that no server inherits the lock.
program() (
  command -v valkey-server || command -v redis-server || {
    lock valkey
    # Its package starts a service, which the tests do not use. You can disable it.
    debian_packages redis-server
    command -v redis-server
  }
)

serve() {
  local server port
  server=$(program)
  port=$(free_port)
  folder=$(mktemp -d)
  "$server" --bind 127.0.0.1 --port "$port" --dir "$folder" --save '' > "$folder/log" < /dev/null &
  pid=$!
  trap 'kill "$pid" 2>/dev/null; wait; rm -rf "$folder"' EXIT
  for _ in $(seq 600); do
    if grep -q 'Ready to accept connections' "$folder/log"; then
      echo "127.0.0.1:$port"
      cat > /dev/null
      return
    fi
    kill -0 "$pid" 2>/dev/null || break
    sleep 0.1
  done
  die "the server did not start: $(cat "$folder/log")"
}

case ${1:-} in
  install) program >/dev/null ;;
  serve) serve ;;
  list) exec "$(command -v valkey-cli || echo redis-cli)" -h "${2%:*}" -p "${2##*:}" --raw lrange "$3" 0 -1 ;;
  *) die "usage: valkey.sh install | serve | list HOST:PORT KEY" ;;
esac
