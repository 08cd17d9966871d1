#!/usr/bin/env bash
# Runs a private ClickHouse for tests, behind a proxy that can inject faults, on free ports of 127.0.0.1.
# It comes from ClickHouse's own npm package of chDB, which has the server's HTTP handler.
#
#   scripts/clickhouse.sh install          installs it into the cache folder if it is missing
#   scripts/clickhouse.sh serve PASSWORD   starts an empty one, and prints the proxy's host:port. Exits when stdin closes
#
# tests/clickhouse/users.xml has the users, and tests/clickhouse/proxy.py describes the faults.
set -euo pipefail
. "$(dirname "$0")/common.sh"

version=26.7.3-stable.1
home=$cache/libchdb-$version

# Runs in a subshell, so that no server inherits the lock.
install() (
  [ -d "$home" ] || lock "libchdb-$version"
  [ ! -d "$home" ] || return 0
  tools node
  platform=$(node -p 'process.platform + "-" + process.arch + (process.platform == "linux" ? "-gnu" : "")')
  say "getting ClickHouse $version (180 MB)"
  rm -rf "$home.partial"
  mkdir "$home.partial"
  cd "$home.partial"
  npm pack --loglevel=error "@chdb/lib-$platform@$version" > /dev/null
  tar -xzf ./*.tgz --strip-components 1 package/libchdb.so
  rm ./*.tgz
  mv "$home.partial" "$home"
)

serve() { # PASSWORD
  install
  folder=$(mktemp -d)
  trap 'rm -rf "$folder"' EXIT
  SERVER_PORT=$(free_port) SERVER_PASSWORD=$1 python3 -B "$root/tests/clickhouse/server.py" "$home/libchdb.so" "$folder"
}

case ${1:-}:$# in
  install:1) install ;;
  serve:2) serve "$2" ;;
  *) die "usage: clickhouse.sh install | serve PASSWORD" ;;
esac
