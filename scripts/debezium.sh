#!/usr/bin/env bash
# Prepares Debezium's embedded engine, Apache Avro and the programs in tests/debezium.
#
#   scripts/debezium.sh install             gets the jars and compiles the programs if needed, and prints the class path
#   scripts/debezium.sh run CLASS [ARG...]  runs one of the programs
set -euo pipefail
. "$(dirname "$0")/common.sh"

install() { java_programs debezium 3.7.1.Final "51 MB"; }

run() {
  local path
  path=$(install)
  exec java -XX:+UseSerialGC -XX:-UsePerfData -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=error -cp "$path" "$@"
}

case ${1:-} in
  install | run) "$@" ;;
  *) die "say 'install' or 'run'" ;;
esac
