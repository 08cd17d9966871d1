#!/usr/bin/env bash
# Runs a private message broker for tests, on a free port of 127.0.0.1.
#
#   scripts/broker.sh install           puts all into the cache folder, if they are missing
#   scripts/broker.sh serve mosquitto   starts one, and prints its host:port. Exits when stdin closes
#   scripts/broker.sh serve rabbitmq    the same; the user and the password are `guest`
#   scripts/broker.sh serve nats DIR    the same, with JetStream and TLS; it writes its certificates into DIR
set -euo pipefail
. "$(dirname "$0")/common.sh"

start_mosquitto() {
  printf 'listener %s 127.0.0.1\nallow_anonymous true\nuser %s\n' "$port" "$(id -un)" > mosquitto.conf
  mosquitto -c mosquitto.conf &
  pids+=($!) ready=running
}

start_nats() { # DIR
  certificates "$1"
  nats-server --addr 127.0.0.1 --port "$port" --jetstream --store_dir "$folder" --tls --tlscert "$1/server.pem" --tlskey "$1/server.key" &
  pids+=($!) ready='Server is ready'
}

# Erlang's port mapper would outlive a server that starts it.
start_rabbitmq() {
  local home=$cache/toolchains/rabbitmq
  ERL_EPMD_PORT=$(free_port) RABBITMQ_DIST_PORT=$(free_port)
  export ERL_EPMD_PORT RABBITMQ_DIST_PORT HOME=$folder PATH=$home/bin:$PATH
  export RABBITMQ_NODENAME=weir@localhost RABBITMQ_NODE_IP_ADDRESS=127.0.0.1 RABBITMQ_NODE_PORT=$port
  export RABBITMQ_MNESIA_BASE=$folder RABBITMQ_LOGS=- RABBITMQ_LOG_BASE=$folder RABBITMQ_ENABLED_PLUGINS_FILE=$folder/plugins
  export RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='+S 1 -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}'
  epmd -address 127.0.0.1 &
  pids+=($!)
  rabbitmq-server &
  pids+=($!) ready='Server startup complete'
}

serve() { # BROKER [DIR]
  tools "$1"
  port=$(free_port) folder=$(mktemp -d) pids=()
  trap 'kill "${pids[@]}" 2>/dev/null; wait; rm -rf "$folder"' EXIT
  cd "$folder"
  case $1 in
    mosquitto) start_mosquitto ;;
    nats) start_nats "$2" ;;
    *) start_rabbitmq ;;
  esac > log 2>&1 < /dev/null
  until grep -q "$ready" log; do
    kill -0 "${pids[-1]}" 2>/dev/null || die "$1 does not start: $(cat log)"
    sleep 0.1
  done
  echo "127.0.0.1:$port"
  cat > /dev/null
}

case $* in
  install) tools mosquitto nats rabbitmq ;;
  'serve mosquitto' | 'serve rabbitmq') serve "$2" ;;
  'serve nats '*) serve nats "$(realpath "$3")" ;;
  *) die "usage: broker.sh install | serve mosquitto | serve rabbitmq | serve nats DIR" ;;
esac
