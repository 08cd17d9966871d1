#!/usr/bin/env bash
# Prepares Debezium's embedded engine, Apache Avro and the programs in tests/debezium.
#
#   scripts/debezium.sh install             gets the jars and compiles the programs if needed, and prints the class path
#   scripts/debezium.sh run CLASS [ARG...]  runs one of the programs
set -euo pipefail
. "$(dirname "$0")/common.sh"

version=3.7.1.Final
sources=$root/tests/debezium
jars=$cache/debezium-$version-$(cksum <"$sources/pom.xml" | tr ' ' -)
# Checkouts with other programs can share the cache.
classes=$cache/debezium-classes/$(cat "$sources"/*.java | cksum | tr ' ' -)

# Runs in a subshell, so that no program inherits the lock.
install() (
  lock debezium
  tools java
  if [ ! -d "$jars" ]; then
    tools maven
    say "getting Debezium $version (51 MB)"
    rm -rf "$jars.partial"
    mvn -q -B -f "$sources/pom.xml" "-Ddebezium=$version" dependency:copy-dependencies -DincludeScope=runtime "-DoutputDirectory=$jars.partial" >&2
    mv "$jars.partial" "$jars"
  fi
  if [ ! -d "$classes" ]; then
    rm -rf "$classes.partial"
    javac -J-XX:TieredStopAtLevel=1 -proc:none -encoding UTF-8 -d "$classes.partial" -cp "$jars/*" "$sources"/*.java >&2
    mv "$classes.partial" "$classes"
  fi
  echo "$classes:$jars/*"
)

run() {
  local path
  path=$(install)
  exec java -XX:+UseSerialGC -XX:-UsePerfData -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=error -cp "$path" "$@"
}

case ${1:-} in
  install | run) "$@" ;;
  *) die "say 'install' or 'run'" ;;
esac
