#!/usr/bin/env bash
# Runs a private MySQL or MariaDB server for tests, on a free port of 127.0.0.1. Deletes its temporary
# data folder on exit. PRODUCT is `mysql` or `mariadb`.
#
#   scripts/mysql.sh install                     puts both into the cache folder, if they are missing
#   scripts/mysql.sh serve PRODUCT [OPTION...]   starts a server, and prints its port and its folder. Then
#                                                reads orders from stdin, and answers each with a line.
#                                                Exits when stdin closes
#   scripts/mysql.sh sql FOLDER [ARG...]         runs the server's client as root, and prints unformatted rows
#
# MariaDB comes from this machine's Debian release. MySQL comes from conda-forge, or if that fails
# from Debian's unstable release. No package of the system changes.
#
# Options of serve:
#   --secure    offers TLS for the name `localhost`. The folder holds ca.pem, client.pem and client.key
#   KEY=VALUE   a server setting
#
# Orders:
#   stop, start  kills the server, and starts it again
set -euo pipefail
. "$(dirname "$0")/common.sh"

mysql_version=8.4
# For a server's first start and for all later ones. Its root has no password, so only the socket in
# the private folder may admit it, and 127.0.0.1 must not count as `localhost`.
common=(--no-defaults "--user=$(id -un)" --skip-name-resolve --performance-schema=OFF --innodb-buffer-pool-size=64M --innodb-use-native-aio=OFF)
small_mysql=(--innodb-redo-log-capacity=32M --loose-mysqlx=OFF)
small_mariadb=(--innodb-log-file-size=32M)

# Writes bin/server and bin/client, which run unpacked programs with their own libraries.
wrap() { # FOLDER SERVER CLIENT
  mkdir -p "$1/bin"
  wrap_unpacked "$1" "$2" "$1/bin/server"
  wrap_unpacked "$1" "$3" "$1/bin/client"
  ln -s usr "$1/base"
}

install_mysql() { # FOLDER
  if conda_packages "$1" "mysql-"{server,client}"=$mysql_version"; then
    ln -s mysqld "$1/bin/server"
    ln -s mysql "$1/bin/client"
    ln -s . "$1/base"
  else
    rm -rf "$1"
    unpack_debian sid "$1" mysql-server-core mysql-client-core || die "neither conda-forge nor Debian's unstable release has MySQL here"
    wrap "$1" usr/sbin/mysqld usr/bin/mysql
  fi
  "$1/bin/server" "${common[@]}" "${small_mysql[@]}" --basedir="$1/base" --datadir="$1/first" --initialize-insecure &> "$1/log" ||
    die "MySQL does not start: $(cat "$1/log")"
  # Each server makes its own id.
  rm "$1/first/auto.cnf"
}

install_mariadb() { # FOLDER
  unpack_debian this "$1" mariadb-server || die "this needs Debian, and its package mariadb-server"
  wrap "$1" usr/sbin/mariadbd usr/bin/mariadb
  echo "DELETE FROM mysql.global_priv WHERE host <> 'localhost';" > "$1/only-local.sql"
  MYSQLD_BOOTSTRAP=$1/bin/server "$1/usr/bin/mariadb-install-db" "${common[@]}" "${small_mariadb[@]}" --basedir="$1/usr" --datadir="$1/first" \
    --auth-root-authentication-method=normal --skip-test-db --extra-file="$1/only-local.sql" &> "$1/log" ||
    die "MariaDB does not start: $(cat "$1/log")"
}

is_whole() { [ -d "$home/empty" ] && [[ $1 = mysql || -e $home/usr/lib/mysql/plugin/auth_ed25519.so ]]; } # PRODUCT

# Each server begins with a copy of the folder `empty`, which saves many seconds. Runs in a subshell,
# so that no server inherits the lock.
provide() ( # PRODUCT
  home=$cache/$1-server
  ! is_whole "$1" || return 0
  lock "$1"
  ! is_whole "$1" || return 0
  say "installing $1 into $home"
  rm -rf "$home"
  case $1 in
    mysql) install_mysql "$home" ;;
    mariadb) install_mariadb "$home" ;;
    *) die "say 'mysql' or 'mariadb'" ;;
  esac
  mv "$home/first" "$home/empty"
)

install() {
  provide mysql
  provide mariadb
}

stop() {
  [ -n "$pid" ] || return 0
  kill -9 "$pid" 2>/dev/null || true
  wait "$pid" 2>/dev/null || true
  pid=
}

start() {
  local limit=$((SECONDS + 120))
  : > "$data/log"
  rm -f "$data"/socket*
  "$dir/bin/server" "${common[@]}" "${settings[@]}" &>> "$data/log" < /dev/null &
  pid=$!
  until grep -q 'ready for connections' "$data/log"; do
    if ! kill -0 "$pid" 2>/dev/null || [ $SECONDS -ge $limit ]; then die "the server does not start: $(cat "$data/log")"; fi
    sleep 0.1
  done
}

serve() { # PRODUCT [OPTION...]
  provide "${1:-}"
  dir=$cache/$1-server
  pid=
  data=$(mktemp -d "${TMPDIR:-/tmp}/weir-$1.XXXXXX")
  trap 'stop; rm -rf "$data"' EXIT
  cp -R --sparse=always "$dir/empty" "$data/data"
  ln -s "$dir/bin/client" "$data/client"
  port=$(free_port)
  settings=(--basedir="$dir/base" --datadir="$data/data" --tmpdir="$data" --socket="$data/socket" --pid-file="$data/pid"
    --bind-address=127.0.0.1 --port="$port" --server-id="$port" --max-connections=400 --secure-file-priv="$data" --character-set-server=utf8mb4)
  case $1 in
    mysql) settings+=("${small_mysql[@]}" --gtid-mode=ON --enforce-gtid-consistency=ON --loose-mysql-native-password=ON) ;;
    mariadb) settings+=("${small_mariadb[@]}") ;;
  esac
  for option in "${@:2}"; do
    case $option in
      --secure)
        certificates "$data"
        settings+=(--ssl-ca="$data/ca.pem" --ssl-cert="$data/server.pem" --ssl-key="$data/server.key")
        ;;
      *=*) settings+=("--$option") ;;
      *) die "no such option: $option" ;;
    esac
  done
  start
  echo "$port $data"
  obey_orders
}

sql() { # FOLDER [ARG...]
  exec "$1/client" --no-defaults --socket="$1/socket" --user=root --default-character-set=utf8mb4 --batch --raw --skip-column-names \
    --unbuffered "${@:2}"
}

case ${1:-} in
  install | serve | sql) "$@" ;;
  *) die "say 'install', 'serve' or 'sql'" ;;
esac
