#!/usr/bin/env bash
# Writes an archive of this folder: Weir 0.2.0 (commit a328ad2) crashes in the middle of the pipeline NAME.yaml.
#
#   RELEASED=… PLUGINS=… tests/data/upgrade-0.2.0/write.sh NAME
#
# RELEASED is the folder with that version's weir and weir-faults, and PLUGINS the folder with its vrl.wasm. Needs sqlite3, and kcat for Kafka.
#
# The host crashes just after its third decision, so the ledger has decided transactions that no target has committed. A copy then runs to
# the end with the same version. Its output becomes expected/ in the archive.
set -euo pipefail
name=$1
here=$(cd "$(dirname "$0")" && pwd)
scripts=$here/../../../scripts
work=$(mktemp -d "${TMPDIR:-/tmp}/weir-upgrade.XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/left/{in,out,late,rejected,expected}
cd "$work/left"

# Orders that are two seconds apart. From the 150th on, every 50th is a year old.
orders() { # FIRST LAST json|csv
  python3 - "$@" <<'PY'
import datetime, json, sys
first, last, form = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
notes = ['plain', 'a, b; c', 'say "hi"', 'Zoë ß 日本', '', '\\N', ' back\\slash ', 'two\nlines']
if form == "csv":
    print("id;at;price;note")
for n in range(first, last + 1):
    at = datetime.datetime(2023 if n >= 150 and n % 50 == 0 else 2024, 1, 1) + datetime.timedelta(seconds=2 * n)
    price, note = f"{n % 97}.{n % 10}0", notes[n % len(notes)]
    if form == "csv":
        print(n, at, price, note if n % 16 in (0, 4, 5) else '"' + note.replace('"', '""') + '"', sep=";")
    else:
        rest = {"customer": {"country": ["DE", "FR", "CN"][n % 3]}, "note": note, "a.b": n} | ({"gift": None} if n % 5 == 0 else {})
        print(f'{{"id":{n}, "at":"{at}","price":{price},' + json.dumps(rest, ensure_ascii=n % 2 == 0)[1:])
PY
}
sql() { "$scripts/postgres.sh" sql "$url" "$@"; }
# Without the lines that only psql understands.
dump() { pg_dump --no-owner --no-privileges --column-inserts "$url" | grep -v '^\\\(un\)\?restrict'; }

case $name in
  window | queue) orders 1 600 json > in/orders.jsonl ;;
  steps) orders 1 600 json > in/a.jsonl && orders 601 1200 json > in/b.jsonl ;;
  csv) orders 1 600 csv > in/orders.csv ;;
  quotes) orders 1 600 csv | sed '/^[0-9]*[048]0;/s/;plain$/;"Weird" Al/' > in/orders.csv ;;
  postgres)
    orders 1 600 csv > in/orders.csv
    coproc server { "$scripts/postgres.sh" serve max_prepared_transactions=8; }
    read -r url <&"${server[0]}"
    port=${url##*:} password=${url#*weir:}
    sql -f "$here/same-server.sql"
    for table in prepared staged upsert; do sql -c "create table public.$table (id int, at timestamp, price numeric(10,2), note text)"; done
    sql -c 'alter table upsert add primary key (id)' ;;
  kafka)
    coproc server { "$scripts/kafka.sh" serve; }
    read -r data broker <&"${server[0]}"
    "$scripts/kafka.sh" tool TopicCommand --bootstrap-server "$broker" --create --topic orders --partitions 3
    for partition in 0 1 2; do
      orders $((partition * 400 + 1)) $((partition * 400 + 400)) json | kcat -b "$broker" -P -t orders -p $partition -X batch.num.messages=50
    done ;;
esac
port=${port:-} password=${password:-}
sed "s|PLUGINS|$PLUGINS|; s|BROKER|${broker:-}|; s|PORT|${port%%/*}|g; s|PASSWORD|${password%%@*}|" "$here/$name.yaml" > weir.yaml

WEIR_CRASH_AT=ledger.decide.after:3 "$RELEASED/weir-faults" run --log warn || true
"$RELEASED/weir" transactions p
# To the test, the holder of the lease is on another machine.
sqlite3 weir.db "UPDATE lease SET holder = CAST(json_patch(CAST(holder AS TEXT), '{\"machine\":\"elsewhere\",\"machine_id\":\"\",\"boot_id\":\"another\"}') AS BLOB)"
sqlite3 weir.db 'PRAGMA wal_checkpoint(TRUNCATE)' > /dev/null

if [ "$name" = postgres ]; then
  # A dump lacks prepared transactions. So commit each, and keep the statements that it adds to the dump.
  dump > database.sql
  for label in $(sql -c 'select gid from pg_prepared_xacts order by prepared'); do
    dump > "$work/before"
    sql -c "commit prepared '$label'"
    { echo 'begin;'; diff --unchanged-line-format= --old-line-format= "$work/before" <(dump) || true; echo "prepare transaction '$label';"; } >> prepared.sql
    # The copy must commit only decided transactions.
    "$RELEASED/weir" transactions p | grep -q " commit .*$label" || undecided=$label
  done
  [ -z "${undecided:-}" ] || { echo "$undecided is not decided; run this again" >&2; exit 1; }
fi

cp -a "$work/left" "$work/copy"
(cd "$work/copy" && timeout --preserve-status "${SECONDS_TO_FINISH:-20}" "$RELEASED/weir" run 2> "$work/copy.log") || { cat "$work/copy.log" >&2; exit 1; }
for folder in out late; do find "$work/copy/$folder" -name '.*' -prune -o -type f -exec cat {} + > "expected/$folder"; done
if [ "$name" = postgres ]; then sql -c 'select to_json(t) from prepared t order by id' > expected/rows; fi
wc -l expected/*

if [ "$name" = kafka ]; then
  # The ledger knows the ids of cluster and topic, so keep the broker's data. The broker makes its indexes again.
  echo 'kill 1' >&"${server[1]}"
  read -r _ <&"${server[0]}"
  cp -a "$data/1" broker
  find broker \( -name '*index' -o -name .lock \) -delete
fi
if [ -n "${server_PID:-}" ]; then eval "exec ${server[1]}>&-"; wait; fi
rm -f weir.yaml weir.db-{wal,shm}
tar --sort=name --owner=0 --group=0 -czf "$here/$name.tar.gz" .
