#!/usr/bin/env bash
# Writes an archive of this folder with Weir 0.6.0 (commit 2a1082ea).
#
#   RELEASED=… tests/data/upgrade-0.6.0/write.sh NAME
#
# RELEASED is a checkout of that commit, after `make dev faults`. Needs sqlite3, pg_dump, jq and zip.
# NAME is `worker`, or that of a pipeline NAME.yaml. The script of 0.4.0 describes the pipelines `split` and `replay`.
set -euo pipefail
version=0.6.0

zip_orders() {
  split --lines 250 --numeric-suffixes --additional-suffix .jsonl in/orders.jsonl "$work/part-"
  zip --junk-paths --quiet in/orders.zip "$work"/part-*
  configure
}

# The host dies in the second of three members of an archive.
write_zip() {
  zip_orders
  crash_at ledger.decide.after:3 run
}

# After the same crash, an operator pauses the pipeline.
write_pause() {
  write_zip
  weir pause p
}

# Starts the emulator, and writes its addresses into the configuration.
start_doris() {
  doris-emulator --data doris --ready-file "$work/ready" > /dev/null 8>&- &
  emulator=$!
  trap 'kill "$emulator" 2> /dev/null || true; rm -rf "$work"' EXIT
  until [ -s "$work/ready" ]; do sleep 0.1; done
  configure
  sed -i "s/FRONT/$(jq -r '.fe[0]' "$work/ready")/; s/BACK/$(jq -r '.be[0]' "$work/ready")/" weir.yaml
}

# The first 300 orders have a fraction in an integer column, and a field without a column. 0.6.0 lets Doris drop both.
write_unchecked() {
  jq -c 'if .id <= 300 then { id, items: 2.9, note } else { id, items: 2 } end' in/orders.jsonl > "$work/orders"
  mv "$work/orders" in/orders.jsonl
  start_doris
  curl --noproxy '*' --silent --fail "http://$(jq -r .control "$work/ready")/tables" -H 'content-type: application/json' \
    -d '{"db":"shop","table":"orders","columns":[{"name":"id","type":"bigint"},{"name":"items","type":"int"}]}'
  crash_at ledger.decide.after:3 run
  kill "$emulator"
}

# Debezium's events of the tables t0 and t1. Both get the column `note` before the crash, and `at` after it.
write_routed() {
  start_kafka 1
  jq -r '({ id, shop } + if .id > 150 then { note } else {} end + if .id > 500 then { at } else {} end) as $row
    | def struct: { type: "struct", optional: true, fields: . };
      ({ field: "id", type: "int32", optional: false }) as $id
    | ([$id] + [$row | keys_unsorted[1:][] | { field: ., type: "string", optional: true }] | struct) as $schema
    | ([{ field: "table", type: "string" }] | struct) as $source
    | { schema: ([$id] | struct), payload: { id } } as $key
    | { schema: ([$schema + { field: "before" }, $schema + { field: "after" }, $source + { field: "source" },
                  { field: "op", type: "string" }] | struct),
        payload: { before: null, after: $row, source: { table: "t\(.id % 2)" }, op: "c" } }
    | "\($key)\t\(.)"' in/orders.jsonl | produce --reader-property parse.key=true
  start_doris
  crash_at ledger.decide.after:4 run
  kill "$emulator"
  save_broker
}

# A worker of Flink spools the orders for the HTTP sink. The handle is what a checkpoint of Flink holds.
write_worker() {
  start_webhook
  python3 "$here/spool.py" "http://127.0.0.1:$port/orders" < in/orders.jsonl > handle
}

# shellcheck source=tests/data/upgrade-0.4.0/write.sh
. "$(dirname "$0")/../upgrade-0.4.0/write.sh"
