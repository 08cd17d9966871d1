#!/usr/bin/env bash
# Writes an archive of this folder with Weir 0.5.0 (commit 23aa237d).
#
#   RELEASED=… tests/data/upgrade-0.5.0/write.sh NAME
#
# RELEASED is a checkout of that commit, after `make dev faults`. Needs sqlite3, pg_dump and jq.
# NAME is that of a pipeline NAME.yaml. The script of 0.4.0 describes the pipelines `split` and `replay`.
set -euo pipefail
version=0.5.0

# The host dies in the third of four files. The second one is compressed.
write_files() {
  split --lines 150 --numeric-suffixes in/orders.jsonl in/part-
  gzip in/part-01
  configure
  crash_at ledger.decide.after:3 run
}

# The ledger has a table for the finished splits of Parquet files. The archive keeps only whole seconds of a file's time.
write_parquet() {
  local part
  jq -c '{ id, shop }' in/orders.jsonl > "$work/orders"
  mv "$work/orders" in/orders.jsonl
  for part in {0..5}; do
    "$scripts/parquet.sh" sql "copy (from 'in/orders.jsonl' where (id - 1) // 100 = $part) to 'in/part-$part.parquet'"
  done
  touch --date 2024-01-01 in/*
  configure
  crash_at ledger.decide.after:3 run
}

# shellcheck source=tests/data/upgrade-0.4.0/write.sh
. "$(dirname "$0")/../upgrade-0.4.0/write.sh"
