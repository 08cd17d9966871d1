#!/usr/bin/env bash
# Runs the programs that the benchmark compares Weir's sinks with. Installs their jars into the cache folder, if they are missing.
#
#   scripts/peers.sh flink-doris BROKERS        Apache Flink with Doris's own connector
#   scripts/peers.sh jdbc-sink BROKERS FOLDER   Kafka Connect with Debezium's JDBC sink
#
# Each prints `ready`, and then runs one job for each line of stdin. Its source in tests/ describes that line.
set -euo pipefail
. "$(dirname "$0")/common.sh"

lint=("-Xlint:all,-path,-classfile" -Werror)
case ${1:-} in
  flink-doris) class=FlinkDoris path=$(java_programs flink-doris 25.0.0 "130 MB" "${lint[@]}") ;;
  jdbc-sink) class=JdbcSink path=$(java_programs jdbc-sink 3.6.0.Final "75 MB" "${lint[@]}") ;;
  *) die "say 'flink-doris' or 'jdbc-sink'" ;;
esac
exec java -Dorg.slf4j.simpleLogger.defaultLogLevel=error -Dorg.jboss.logging.provider=slf4j \
  --add-opens=java.base/java.util=ALL-UNNAMED -cp "$path" "$class" "${@:2}"
