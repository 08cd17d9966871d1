#!/usr/bin/env bash
# How the folders beside this script came to be: an older Weir is ended in the middle of its work, and what it leaves is kept as it is.
#
#   WEIR=… PLUGINS=… EMULATOR=… tests/data/upgrade-0.1.0/write.sh sqlite|postgres
#
# WEIR: the binary; PLUGINS: the folder with its doris.wasm and file.wasm; EMULATOR: its doris-emulator. Needs curl, sqlite3, and PostgreSQL for `postgres`.
# Doris takes loads and drops commits, so that the host waits with decided epochs that Doris does not show, and with prepared ones that are not decided. Another
# host was killed before that one, and what it left is still to be swept.
# shellcheck disable=SC1003,SC2115,SC2154 # a literal backslash, and variables that are always set
set -euo pipefail
kind=$1
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d "${TMPDIR:-/tmp}/weir-upgrade.XXXXXX")
started=()
finish() {
  for pid in "${started[@]}"; do kill "$pid" 2>/dev/null || true; done
  wait
  rm -rf "$work"
}
trap finish EXIT

mkdir "$work/project"
cd "$work/project"
mkdir in out rejected
cp "$here/weir.yaml" .

# 800 orders in each of two files. Every hundredth line is no JSON, and a dead letter.
for file in a b; do
  for number in $(seq 800); do
    if [ $((number % 100)) = 50 ]; then echo "no order $file$number"; else echo "{\"id\":\"$file$number\"}"; fi
  done > "in/$file.jsonl"
done

"$EMULATOR" --data doris --ready-file "$work/ready" > /dev/null &
started+=($!)
until [ -s "$work/ready" ]; do sleep 0.1; done
address() { sed -E "s/.*\"$1\":\[?\"([^\"]*)\".*/\1/" "$work/ready"; }
control() { curl -sS --noproxy '*' -X "$1" "http://$(address control)$2" -H 'content-type: application/json' ${3:+-d "$3"} > /dev/null; }
FE=$(address fe) BE=$(address be)
export PLUGINS FE BE
control POST /tables '{"db":"shop","table":"orders"}'

if [ "$kind" = postgres ]; then
  coproc server { "$here/../../../scripts/postgres.sh" serve; }
  started+=("$server_PID")
  read -r url <&"${server[0]}"
  export LEDGER="$url&schema=weir_of_the_dump"
else
  export LEDGER=sqlite://weir.db
fi

decided_by() { "$WEIR" epochs orders 2> /dev/null | awk -v generation="$1" '$2 == generation' | grep -q .; }
killed() { kill -9 "$1"; wait "$1" || true; }

# The first host is killed within its second or third epoch.
"$WEIR" run 2> "$work/one.log" &
host=$!
until decided_by 1; do sleep 0.02; done
killed $host

# From the second one's first epoch on Doris drops every commit. Two more epochs can be under way then, and the host waits.
"$WEIR" run 2> "$work/two.log" &
host=$!
until decided_by 2; do sleep 0.02; done
control POST /faults '{"name":"commit-drop-before","count":1000000}'
sleep 1.5
killed $host
"$WEIR" transactions orders
"$WEIR" epochs orders

kill "${started[0]}"
wait "${started[0]}" || true
rm -rf "$here/$kind"
mkdir "$here/$kind"
# The holder of the lease was killed on another machine, as whoever opens the ledger sees it.
elsewhere='{"machine":"elsewhere","machine_id":"","boot_id":"another"}'
if [ "$kind" = postgres ]; then
  psql -q "$url" -c "UPDATE weir_of_the_dump.lease SET holder = convert_to((convert_from(holder, 'UTF8')::jsonb || '$elsewhere')::text, 'UTF8')"
  # Without the lines that only psql understands.
  pg_dump --no-owner --no-privileges --inserts --schema=weir_of_the_dump "$url" | grep -v '^\\' > "$here/$kind/ledger.sql"
  eval "exec ${server[1]}>&-"
else
  sqlite3 weir.db "UPDATE lease SET holder = CAST(json_patch(CAST(holder AS TEXT), '$elsewhere') AS BLOB)"
  # The log would be some megabytes.
  sqlite3 weir.db 'PRAGMA wal_checkpoint(TRUNCATE)' > /dev/null
  cp weir.db "$here/$kind/"
fi
rm doris/lock
cp -a in out rejected doris "$here/$kind/"
