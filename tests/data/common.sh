# shellcheck shell=bash
# What the scripts upgrade-VERSION/write.sh share. Set `version` and source this file. It goes to the folder for the archive.

name=$1
here=$(cd "$(dirname "$0")" && pwd)
scripts=$here/../../../scripts
PATH=${CARGO_TARGET_DIR:-$RELEASED/target}/debug:$PATH
[ "$(weir --version)" = "weir ${version:?}" ]
work=$(mktemp -d "${TMPDIR:-/tmp}/weir-upgrade.XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir "$work/left"
cd "$work/left" || exit

# To the test, the holder of the lease is on another machine.
elsewhere='{"machine":"elsewhere","machine_id":"","boot_id":"another"}'
# shellcheck disable=SC2034 # for the scripts that source this
port='' url='' folder=''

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

# shellcheck disable=SC2034 # the port is for the caller
start_mysql() {
  coproc server { "$scripts/mysql.sh" serve mysql; }
  read -r port folder <&"${server[0]}"
  mysql < "$here/../upgrade-0.3.0/login.sql"
  for table in prepared staged upsert; do
    mysql shop -e "create table $table (id int, at datetime, price decimal(10,2), shop text, note text)"
  done
  mysql shop -e 'alter table upsert add primary key (id)'
}

save_mysql() {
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
  done
}

save_ledger() {
  if [ -n "$url" ]; then
    postgres -c "UPDATE upgraded.lease SET holder = convert_to((convert_from(holder, 'UTF8')::jsonb || '$elsewhere')::text, 'UTF8')"
    # Without the lines that only some versions of psql understand.
    pg_dump --no-owner --no-privileges --column-inserts "$url" | grep -v '^\\\(un\)\?restrict' > ledger.sql
  else
    sqlite3 weir.db "UPDATE lease SET holder = CAST(json_patch(CAST(holder AS TEXT), '$elsewhere') AS BLOB)" VACUUM 'PRAGMA wal_checkpoint(TRUNCATE)'
  fi
}

# Ends the coprocess `server`, and writes the archive.
pack() {
  if [ -n "${server_PID:-}" ]; then eval "exec ${server[1]:?}>&-"; wait; fi
  rm -f weir.yaml weir.db-{wal,shm}
  tar --sort=name --owner=0 --group=0 -czf "$here/$name.tar.gz" .
}
