#!/usr/bin/env bash
# Runs a private Prometheus for tests, on a free port of 127.0.0.1. Deletes its temporary data
# folder on exit.
#
#   scripts/prometheus.sh install       puts Prometheus into the cache folder, if it is missing
#   scripts/prometheus.sh serve CONFIG  starts a server and prints its address. Exits when stdin closes
set -euo pipefail
. "$(dirname "$0")/common.sh"

install() { tools prometheus; }

serve() { # CONFIG
  install
  data=$(mktemp -d "${TMPDIR:-/tmp}/weir-prometheus.XXXXXX")
  address=127.0.0.1:$(free_port)
  prometheus --config.file="$1" --storage.tsdb.path="$data/series" --web.listen-address="$address" > "$data/log" 2>&1 </dev/null &
  server=$!
  trap 'kill -9 "$server" 2>/dev/null || true; wait "$server" 2>/dev/null || true; rm -rf "$data"' EXIT
  tools curl
  for _ in $(seq 600); do
    kill -0 "$server" 2>/dev/null || break
    if curl -sf --noproxy '*' -m 5 -o /dev/null "http://$address/-/ready"; then
      echo "$address"
      cat >/dev/null
      return
    fi
    sleep 0.2
  done
  cat "$data/log" >&2
  die "Prometheus did not start"
}

case ${1:-} in
  install | serve) "$@" ;;
  *) die "say 'install' or 'serve'" ;;
esac
