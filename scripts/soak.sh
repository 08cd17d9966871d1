#!/usr/bin/env bash
# Runs the soak tests on the release binaries, for `make soak`: a hundred or a thousand kills, and tests at their full size.
#
#   soak.sh [SUITE...]
set -euo pipefail
. "$(dirname "$0")/common.sh"

release=$objects/release
all=(host deferred postgres mysql s3 iceberg tables kafka languages flink install)

full_size() { # FILTER_OR_FLAG...
  WEIR_SOAK=1 WEIR_TEST_BINARIES=$root/build cargo test --workspace --test system -- --nocapture "$@"
}

cd "$root"
[ $# -gt 0 ] || set -- "${all[@]}"
for suite; do
  case $suite in
    host) "$release/soak" ;;
    deferred) full_size deferred:: ;;
    postgres) "$release/postgres_soak" ;;
    # These jobs take turns, because each has deadlines.
    mysql) full_size --test-threads 1 mysql ;;
    s3 | iceberg)
      (cd plugins && WEIR_SOAK=1 CARGO_TARGET_DIR=$plugin_objects cargo test --release -p "weir-plugin-$suite")
      full_size --test-threads 1 "${suite}_plugin" "${suite}_sink"
      ;;
    tables) full_size random_lives ;;
    kafka)
      "$release/kafka" soak
      "$release/kafka" restarts
      "$release/debezium_soak"
      ;;
    languages) "$release/languages_soak" ;;
    flink)
      make flink
      scripts/flink-connector.sh soak
      "$release/flink" soak
      ;;
    install)
      [ "$EUID" = 0 ] || { say "only root can test an installation"; continue; }
      make package
      tests/install/run.sh cargo_path
      ;;
    *) die "SUITE is one of: ${all[*]}" ;;
  esac
done
