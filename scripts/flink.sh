#!/usr/bin/env bash
# Gets Apache Flink for the demo, the soak and the benchmark, into the cache folder. It starts nothing.
#
#   scripts/flink.sh install                 installs Java, Flink and its Kafka connector if missing, and prints Flink's folder
#   scripts/flink.sh jobs [CONNECTOR COPY]   also compiles the jobs in tests/bench/flink, and prints their jar on a second line.
#                                            With CONNECTOR, it puts that into lib/ of a copy of Flink named COPY, and also compiles SinkJob
#
# If Java or Flink is unavailable, it prints the reason and exits with 3.
set -euo pipefail
. "$(dirname "$0")/common.sh"

version=2.4.0
kafka_connector=5.0.0-2.2
home=$cache/flink-$version-kafka-$kafka_connector

lacking() { say "$*"; exit 3; }

install() {
  tools java || lacking "Java is missing"
  [ ! -d "$home" ] || return 0
  tools python maven || lacking "pip or Maven is missing"
  say "getting Flink $version (330 MB)"
  rm -rf "$home.partial"
  # One package has the jars, and the other has bin/flink. No Python code runs, so any wheel will do.
  local pip=(python3 -m pip install --quiet --no-deps --no-compile)
  "${pip[@]}" --target "$home.partial/jars" "apache-flink-libraries==$version" >&2 || lacking "pip cannot get Flink"
  "${pip[@]}" --target "$home.partial/scripts" --only-binary :all: --python-version 3.11 --platform manylinux2014_x86_64 \
    "apache-flink==$version" >&2 || lacking "pip cannot get Flink's scripts"
  local made=$home.partial/jars/pyflink
  cp -R "$home.partial/scripts/pyflink/"{bin,conf} "$made"
  chmod +x "$made/bin/flink"
  mvn -q -B dependency:copy "-Dartifact=org.apache.flink:flink-sql-connector-kafka:$kafka_connector" "-DoutputDirectory=$made/lib" >&2 ||
    lacking "Maven cannot get Flink's Kafka connector"
  mv "$made" "$home"
  rm -rf "$home.partial"
}

# In a job's jar, the connector would be loaded and compiled again for each job, unlike Flink's own sinks.
add_connector() { # CONNECTOR
  rm -rf "$home$variant"
  cp -Rl "$home" "$home$variant"
  home=$home$variant
  cp "$1" "$home/lib"
}

jobs() { # [CONNECTOR]
  local folder=$root/tests/bench/flink jar=$cache/flink-jobs$variant.jar
  local sources=("$folder"/*.java ${1:+"$folder/weir/SinkJob.java"})
  if stale "$jar" "$0" "${sources[@]}" "$@"; then
    rm -rf "$jar.classes"
    javac --release 17 -proc:none -d "$jar.classes" -cp "$home/lib/*" "${sources[@]}" >&2
    jar --create --file "$jar.partial" -C "$jar.classes" . >&2
    mv "$jar.partial" "$jar"
  fi
  echo "$jar"
}

case ${1:-} in
  install | jobs) ;;
  *) die "say install or jobs" ;;
esac
# The benchmark runs two connectors at once.
variant=${2:+-with-${3:-weir}}
lock flink
install
[ -z "${2:-}" ] || add_connector "$2"
echo "$home"
if [ "$1" = jobs ]; then jobs "${@:2:1}"; fi
