#!/usr/bin/env bash
# Writes an archive of this folder with Weir 0.3.0 (commit 1de85ed8).
#
#   RELEASED=… tests/data/upgrade-0.3.0/write.sh NAME
#
# RELEASED is a checkout of that commit, after `make dev faults`. Needs sqlite3 and pg_dump.
#
# For a pipeline NAME.yaml, the host crashes with decided transactions that no target has committed. A copy then runs
# to the end with the same version, and its output becomes expected/ in the archive. NAME can also be `flink` or `sinks`.
set -euo pipefail
name=$1
here=$(cd "$(dirname "$0")" && pwd)
scripts=$here/../../../scripts
PATH=${CARGO_TARGET_DIR:-$RELEASED/target}/debug:$PATH
[ "$(weir --version)" = "weir 0.3.0" ]
work=$(mktemp -d "${TMPDIR:-/tmp}/weir-upgrade.XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir "$work/left"
cd "$work/left"

# To the test, the holder of the lease is on another machine.
elsewhere='{"machine":"elsewhere","machine_id":"","boot_id":"another"}'
port='' url='' folder='' point=ledger.decide.after:4

# Orders that are two seconds apart.
orders() {
  local id
  for id in {1..600}; do
    printf '{"id":%d,"at":"2024-01-01 00:%02d:%02d","price":%d.%d5,"shop":"s%d","note":"Zoë \\"%d\\""}\n' \
      "$id" $((id / 30)) $((id % 30 * 2)) $((id % 97)) $((id % 10)) $((id % 3)) "$id"
  done
}

postgres() { "$scripts/postgres.sh" sql "$url" "$@"; }
mysql() { "$scripts/mysql.sh" sql "$folder" "$@"; }
dump_mysql() {
  "$(dirname "$(readlink "$folder/client")")/mysqldump" --no-defaults --socket="$folder/socket" --user=root --compact \
    --skip-lock-tables --skip-extended-insert --set-gtid-purged=OFF shop
}

start_server() {
  case $name in
    spool)
      # The third part of the second epoch is sent, and not yet marked.
      point=sink.send.after:7
      sed -i '40s/}$//; 140s/}$//; 440s/}$//' in/orders.jsonl
      coproc server { python3 "$here/webhook.py" "$work/requests"; }
      read -r port <&"${server[0]}" ;;
    state-ledger)
      coproc server { "$scripts/postgres.sh" serve; }
      read -r url <&"${server[0]}" ;;
    mysql)
      coproc server { "$scripts/mysql.sh" serve mysql; }
      read -r port folder <&"${server[0]}"
      mysql < "$here/login.sql"
      for table in prepared staged upsert; do
        mysql shop -e "create table $table (id int, at datetime, price decimal(10,2), shop text, note text)"
      done
      mysql shop -e 'alter table upsert add primary key (id)' ;;
    s3 | state-s3)
      coproc server { "$scripts/s3.sh" serve minio; }
      read -r port folder <&"${server[0]}"
      curl --noproxy '*' --silent --fail -X PUT --aws-sigv4 aws:amz:us-east-1:s3 --user KEYOFTHETESTS:SecretOfTheTests "http://127.0.0.1:$port/lake" ;;
  esac
}

save_ledger() {
  if [ "$name" = state-ledger ]; then
    postgres -c "UPDATE upgraded.lease SET holder = convert_to((convert_from(holder, 'UTF8')::jsonb || '$elsewhere')::text, 'UTF8')"
    # Without the lines that only some versions of psql understand.
    pg_dump --no-owner --no-privileges --column-inserts "$url" | grep -v '^\\\(un\)\?restrict' > ledger.sql
  else
    sqlite3 weir.db "UPDATE lease SET holder = CAST(json_patch(CAST(holder AS TEXT), '$elsewhere') AS BLOB)" VACUUM 'PRAGMA wal_checkpoint(TRUNCATE)'
  fi
}

save_server() {
  case $name in
    spool) cp "$work/requests" sent ;;
    s3 | state-s3) cp -a "$folder/data" minio && rm -rf minio/.minio.sys/tmp ;;
    mysql)
      # A dump lacks prepared transactions. So commit each, and keep the statements that it adds to the dump.
      dump_mysql > database.sql
      mkdir prepared
      for label in $(mysql -e 'xa recover' | cut -f 4); do
        dump_mysql > "$work/before"
        mysql -e "xa commit '$label'"
        {
          echo "xa start '$label';"
          diff --unchanged-line-format= --old-line-format= "$work/before" <(dump_mysql) || true
          echo "xa end '$label'; xa prepare '$label';"
        } > "prepared/$label.sql"
      done ;;
  esac
}

finish_a_copy() {
  cp -a "$work/left" "$work/copy"
  (cd "$work/copy" && weir run --log warn)
  for sink in out rejected refused; do find "$work/copy/$sink" -name '.*' -prune -o -type f -exec cat {} + > "expected/$sink"; done
  [ "$name" != spool ] || cp "$work/requests" expected
  wc -l expected/*
}

pipeline() {
  mkdir in out rejected refused expected
  orders > in/orders.jsonl
  start_server
  printf %s "$port" > port
  sed "/same_target/d; s|PORT|$port|g; s|LEDGER|$url\&schema=upgraded|" "$here/$name.yaml" > weir.yaml
  WEIR_CRASH_AT=$point weir-faults run --log warn || true
  weir transactions p
  save_ledger
  save_server
  # The tests compare these two targets with the input.
  [[ $name = mysql || $name = s3 ]] || finish_a_copy
  if [ -n "${server_PID:-}" ]; then eval "exec ${server[1]}>&-"; wait; fi
  rm -f weir.yaml weir.db-{wal,shm}
}

case $name in
  flink)
    cp "$here/WriteSavepoint.java" "$RELEASED/connectors/flink/src/test/java/weir/flink"
    "$RELEASED/scripts/flink-connector.sh" build "$(command -v weir)"
    "$RELEASED/scripts/flink-connector.sh" test -Dtest=WriteSavepoint "-Dweir.left=$PWD" ;;
  sinks)
    for sink in c:keyed go:staged python:deferred rust:staged typescript:keyed; do
      weir new "in-${sink%:*}" --lang "${sink%:*}" --pattern "${sink#*:}"
    done
    # `weir new --update` replaces the SDK, so only its top files stay.
    find in-*/weir -mindepth 1 -maxdepth 1 -type d -exec rm -r {} + ;;
  *) pipeline ;;
esac
tar --sort=name --owner=0 --group=0 -czf "$here/$name.tar.gz" .
