#!/usr/bin/env bash
# Runs Apache Iceberg's own REST catalog on loopback, and its readers. Installs them into the cache folder, if they are missing.
#
#   scripts/iceberg.sh install                  prints the class path of the programs in tests/iceberg
#   scripts/iceberg.sh serve STORE_URL          prints the catalog's URL, and obeys `stop` and `start` until stdin closes
#   scripts/iceberg.sh engine CATALOG STORE_URL runs tests/iceberg/Engine.java, and prints its URL
#   scripts/iceberg.sh read CATALOG STORE_URL   runs tests/iceberg/readers.py
#
# The store comes from `scripts/s3.sh serve minio`. The catalog keeps its tables in the bucket `iceberg`.
set -euo pipefail
. "$(dirname "$0")/common.sh"

# This DuckDB is older than that of parquet.sh, because its extensions must have its version.
# PyIceberg has no build for Python 3.15, which is why .python-version names 3.14.
packages=(pyiceberg==0.12.0 duckdb==1.5.5 duckdb-extension-iceberg==1.5.5 duckdb-extension-avro==1.5.5 duckdb-extension-httpfs==1.5.5
  cachetools==8.0.5 click==8.5.1 mmh3==5.3.2 pydantic==2.14.4 pydantic-core==2.50.5 pyparsing==3.3.4 pyroaring==1.2.0
  requests==2.34.2 rich==15.0.0 strictyaml==1.7.3 tenacity==9.2.1 zstandard==0.26.0 annotated-types==0.9.0
  certifi==2026.10.19.post1 charset-normalizer==3.5.3 idna==3.22 markdown-it-py==4.4.0 pygments==2.21.1
  python-dateutil==4.0.0 typing-extensions==4.16.0 typing-inspection==0.4.5 urllib3==2.8.1 mdurl==0.1.2 tzdata==2026.6)
readers=$cache/iceberg-readers-$(echo "${packages[*]}" | cksum | tr ' ' -)
class_path=$(java_programs iceberg 1.12.0 "190 MB" -Xlint:all,-path,-classfile -Werror)
java=(java -XX:+UseSerialGC -XX:-UsePerfData -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=off -cp "$class_path")
export AWS_EC2_METADATA_DISABLED=true

start() {
  "${java[@]}" "-Djava.io.tmpdir=$folder" Catalog "$port" "$folder" "$store" >"$folder/ready" </dev/null &
  pid=$!
  read -r _ <"$folder/ready" || die "the catalog did not start"
}

stop() {
  [ -z "${pid:-}" ] || { kill -KILL "$pid" && wait "$pid"; } 2>/dev/null || true
  pid=
}

case ${1:-} in
  install | read)
    pip_packages "$readers" "${packages[@]}"
    arrow=$("$root/scripts/parquet.sh" install)
    [ "$1" = install ] || PYTHONPATH=$readers:$arrow:$root/scripts exec python3 -B -s "$root/tests/iceberg/readers.py" "${@:2}"
    echo "$class_path"
    ;;
  serve)
    store=${2:?name the URL of the store}
    folder=$(mktemp -d)
    trap 'stop; rm -rf "$folder"' EXIT
    mkfifo "$folder/ready"
    port=$(free_port)
    start
    echo "http://127.0.0.1:$port"
    obey_orders
    ;;
  engine) exec "${java[@]}" Engine "${@:2}" ;;
  *) die "say 'install', 'serve', 'engine' or 'read'" ;;
esac
