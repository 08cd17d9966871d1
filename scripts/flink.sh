#!/usr/bin/env bash
# Prepares Apache Flink for the benchmark, without starting it. Downloads its libraries with pip
# into the cache folder, compiles the job in tests/bench/flink, and prints two lines: the library
# folder and the job's jar. If Java or Flink is unavailable, prints the reason and exits with 3.
set -euo pipefail
. "$(dirname "$0")/common.sh"

version=2.3.0
home=$cache/flink-$version
sources=$root/tests/bench/flink
job=$cache/flink-job/job.jar

lacking() { say "$*"; exit 3; }

for program in java javac jar; do
  command -v "$program" >/dev/null || lacking "no $program here (on Debian: apt-get install default-jdk-headless)"
done
command -v python3 >/dev/null || lacking "no python3 here, whose pip gets Flink"

lock flink
libraries=$home/pyflink/lib
if [ ! -d "$libraries" ]; then
  say "getting Flink $version (330 MB)"
  rm -rf "$home.partial"
  # Install only the package with the jars. The other package has start scripts, but the benchmark
  # starts the JVMs directly, so that it knows their process ids.
  python3 -m pip install --quiet --no-deps --no-compile --target "$home.partial" "apache-flink-libraries==$version" >&2 || lacking "pip cannot get Flink"
  [ -d "$home.partial/pyflink/lib" ] || lacking "the package has no libraries"
  rm -rf "$home"
  mv "$home.partial" "$home"
fi

if stale "$job" "$sources"; then
  rm -rf "$cache/flink-job"
  mkdir -p "$cache/flink-job/classes"
  javac --release 17 -d "$cache/flink-job/classes" -cp "$libraries/*" "$sources"/*.java >&2
  jar --create --file "$job.partial" --main-class FileJob -C "$cache/flink-job/classes" . >&2
  mv "$job.partial" "$job"
fi

echo "$libraries"
echo "$job"
