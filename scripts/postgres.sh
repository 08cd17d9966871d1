#!/usr/bin/env bash
# Runs a private PostgreSQL server for tests, on a free port of 127.0.0.1. Deletes its temporary
# data folder on exit.
#
#   scripts/postgres.sh install            puts PostgreSQL and PgBouncer into the cache folder, if they are missing
#   scripts/postgres.sh serve [OPTION...]  starts a server and prints its URL. Then reads orders from
#                                          stdin, and answers each with a line. Exits when stdin closes
#   scripts/postgres.sh sql URL [ARG...]   runs psql on a server, and prints unformatted rows
#
# Options of serve:
#   --secure    offers TLS for the name `localhost`. The user `client` logs in by certificate. The
#               data directory holds ca.pem, client.pem and client.key
#   --newest    runs the newest PostgreSQL, with pgvector. WEIR_TEST_NEWEST_POSTGRES=1 does that for all
#   KEY=VALUE   a server setting
#
# Orders:
#   stop, start  stops the server as a crash would, and starts it again
#   pool MODE    starts a PgBouncer with that pool_mode in front of it, and answers with its port
set -euo pipefail
. "$(dirname "$0")/common.sh"

# Prints the folder of initdb and pg_ctl. Searches PATH first, then Debian's location. A machine
# without PostgreSQL gets the newest version.
programs() {
  local folder
  if folder=$(command -v initdb || find /usr/lib/postgresql -maxdepth 3 -name initdb 2>/dev/null | sort -V | tail -n 1 | grep .); then
    dirname "$(readlink -f "$folder")"
  else
    "$root/scripts/postgres-newest.sh"
  fi
}

install() {
  programs >/dev/null
  tools pgbouncer
}

# The server refuses to run as root, so root runs it as an unprivileged user.
as_server() {
  if [ "$(id -u)" = 0 ]; then
    setpriv --reuid="$server_user" --regid="$(id -g "$server_user")" --clear-groups -- "$@"
  else
    "$@"
  fi
}

stop() { as_server "$bin/pg_ctl" stop -s -w -m immediate -D "$data/cluster" >&2; }
start() { as_server "$bin/pg_ctl" start -s -w -t 60 -D "$data/cluster" -l "$data/log" >&2 || { cat "$data/log" >&2; die "the server does not start"; }; }

secure() {
  certificates "$data/cluster"
  chown "$server_user" "$data/cluster/"*.{pem,key}
  printf '%s\n' "ssl = on" "ssl_cert_file = 'server.pem'" "ssl_ca_file = 'ca.pem'" >> "$data/cluster/postgresql.conf"
  printf '%s\n' "hostssl all client samehost cert" "host all all samehost scram-sha-256" > "$data/cluster/pg_hba.conf"
}

pool() { # MODE
  local program listen_port files limit
  tools pgbouncer
  program=$(readlink -f "$(command -v pgbouncer)")
  listen_port=$(free_port)
  files=$data/pool-$listen_port
  as_server tee "$files.users" >/dev/null <<< "\"weir\" \"$password\""
  as_server tee "$files.ini" >/dev/null <<CONF
[databases]
* = host=127.0.0.1 port=$port auth_user=weir
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = $listen_port
unix_socket_dir =
pool_mode = $1
auth_type = scram-sha-256
auth_file = $files.users
logfile = $files.log
pidfile = $files.pid
CONF
  as_server "$program" --daemon --quiet "$files.ini" >&2
  limit=$((SECONDS + 60))
  until grep -qs 'process up' "$files.log"; do
    [ $SECONDS -lt $limit ] || { cat "$files.log" >&2; die "PgBouncer does not start"; }
    sleep 0.1
  done
  poolers+=("$(cat "$files.pid")")
  echo "$listen_port"
}

serve() {
  poolers=()
  bin=$(programs)
  if [[ " $* " = *" --newest "* || -n ${WEIR_TEST_NEWEST_POSTGRES:-} ]]; then bin=$("$root/scripts/postgres-newest.sh"); fi
  server_user=$(id -un)
  if [ "$server_user" = root ]; then server_user=$(id -un postgres 2>/dev/null || echo nobody); fi
  data=$(mktemp -d "${TMPDIR:-/tmp}/weir-postgres.XXXXXX")
  trap 'kill -9 "${poolers[@]}" 2>/dev/null || true; stop 2>/dev/null || true; rm -rf "$data"' EXIT
  # Only this test run, and users who can read this process's memory, know the password.
  password=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
  (umask 077 && echo "$password" > "$data/password")
  if [ "$(id -u)" = 0 ]; then chown -R "$server_user" "$data"; fi
  as_server "$bin/initdb" --no-sync --auth=scram-sha-256 --username=weir --pwfile="$data/password" --encoding=UTF8 --locale=C -D "$data/cluster" > "$data/initdb" \
    || { cat "$data/initdb" >&2; die "initdb failed"; }
  port=$(free_port)
  cat >> "$data/cluster/postgresql.conf" <<CONF
listen_addresses = '127.0.0.1'
port = $port
unix_socket_directories = '$data'
max_connections = 200
shared_buffers = 32MB
CONF
  for option; do
    case $option in
      --secure) secure ;;
      --newest) ;;
      *=*) echo "$option" >> "$data/cluster/postgresql.conf" ;;
      *) die "no such option: $option" ;;
    esac
  done
  start
  echo "postgres://weir:$password@127.0.0.1:$port/postgres?sslmode=disable"
  while read -r order mode; do
    case $order in
      stop) stop && echo stopped ;;
      start) start && echo started ;;
      pool) pool "$mode" ;;
      *) die "no such order: $order" ;;
    esac
  done
}

sql() {
  local program
  # Debian's psql in PATH is a wrapper that is slow to start.
  program=$(command -v "$(programs)/psql" || command -v psql)
  exec "$program" --no-psqlrc --quiet --no-align --tuples-only --set=ON_ERROR_STOP=1 "${@:2}" "$1"
}

case ${1:-} in
  install | serve | sql) "$@" ;;
  *) die "say 'install', 'serve' or 'sql'" ;;
esac
