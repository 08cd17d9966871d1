#!/usr/bin/env bash
# Runs ClickHouse's engine for tests, behind a small HTTP front on a free port of 127.0.0.1. The engine
# is the library chdb-core, which ClickHouse publishes. The front is not the server's own HTTP layer.
#
#   scripts/clickhouse.sh install          installs the engine into the cache folder if it is missing
#   scripts/clickhouse.sh serve PASSWORD   starts an empty one for the user `weir`, and prints its host:port. Exits when stdin closes
set -euo pipefail
. "$(dirname "$0")/common.sh"

version=26.9.0
home=$cache/chdb-$version

# Its dependencies serve only data frames.
install() { pip_packages "$home" "chdb-core==$version"; }

serve() { # PASSWORD
  install
  folder=$(mktemp -d)
  trap 'rm -rf "$folder"' EXIT
  PYTHONPATH=$home python3 "$root/tests/clickhouse/front.py" "$folder" "$1"
}

case ${1:-}:$# in
  install:1) install ;;
  serve:2) serve "$2" ;;
  *) die "usage: clickhouse.sh install | serve PASSWORD" ;;
esac
