#!/usr/bin/env bash
# Runs a private Apache Kafka for tests, on free ports of 127.0.0.1. Deletes its temporary data
# folder on exit.
#
#   scripts/kafka.sh install             installs Java and Kafka's jars if missing, and prints the class path
#   scripts/kafka.sh tool CLASS [ARG...] runs one of Kafka's tools, such as TopicCommand or consumer.ConsoleConsumer
#   scripts/kafka.sh serve [OPTION...]   starts a cluster, and prints one line: its folder, its comma-separated brokers, and its
#                                        secure listeners. Then reads `kill N...`, `stop N...`, `start N...`, `freeze N` and
#                                        `wake N` from stdin, and answers each with a line. Exits when stdin closes
#
# Options of serve:
#   --brokers N     starts N brokers, numbered from 1. With more than one, the controller runs
#                   separately, so that a test can kill any broker
#   --feature F=V   the level of a feature, such as transaction.version=0
#   --secure        access control, a listener for client certificates, and one for SASL over TLS. The folder holds ca.pem, client.pem and
#                   client.key. User `weir` may do everything, `guest` nothing; both have the password in the file `password`.
#                   OAUTHBEARER takes unsigned tokens with the scope `kafka`, until they expire
#   --optimised     enables Java's optimising compiler: slower to start, faster for millions of records
#   KEY=VALUE       a broker setting
set -euo pipefail
. "$(dirname "$0")/common.sh"

version=4.4.0
jars=$cache/kafka-$version
jvm=(java -XX:+UseSerialGC -XX:-UsePerfData -cp "$jars/*")
quick=(-XX:TieredStopAtLevel=1)

# Runs in a subshell, so that no broker inherits the lock.
install() (
  lock kafka
  tools java openssl
  if [ ! -d "$jars" ]; then
    tools maven
    say "getting Kafka $version (50 MB)"
    rm -rf "$jars.partial"
    mvn -q -B -f "$root/tests/kafka/pom.xml" "-Dkafka=$version" dependency:copy-dependencies -DincludeScope=runtime "-DoutputDirectory=$jars.partial" >&2
    mv "$jars.partial" "$jars"
  fi
  echo "$jars/*"
)

tool() {
  install >/dev/null
  exec "${jvm[@]}" "${quick[@]}" -Dorg.slf4j.simpleLogger.defaultLogLevel=error "org.apache.kafka.tools.$1" "${@:2}"
}

secure() {
  local password modules=org.apache.kafka.common.security
  certificates "$data"
  cat "$data/server.pem" "$data/server.key" > "$data/broker.pem"
  password=$(openssl rand -hex 16)
  printf %s "$password" > "$data/password"
  secure_ports=("$(free_port)" "$(free_port)")
  for bits in 256 512; do
    format+=(--add-scram "SCRAM-SHA-$bits=[name=weir,password=$password]")
    settings+=("listener.name.sasl.scram-sha-$bits.sasl.jaas.config=$modules.scram.ScramLoginModule required;")
  done
  settings+=(
    ssl.keystore.type=PEM "ssl.keystore.location=$data/broker.pem" ssl.truststore.type=PEM "ssl.truststore.location=$data/ca.pem"
    listener.name.ssl.ssl.client.auth=required "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER"
    "listener.name.sasl.oauthbearer.sasl.jaas.config=$modules.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=\"broker\" unsecuredValidatorRequiredScope=\"kafka\";"
    listener.name.sasl.oauthbearer.connections.max.reauth.ms=3600000
    "listener.name.sasl.plain.sasl.jaas.config=$modules.plain.PlainLoginModule required user_weir=\"$password\" user_guest=\"$password\";"
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer "super.users=User:ANONYMOUS;User:weir;User:CN=client"
  )
}

configure() { # NODE
  local roles=() listeners=() IFS=,
  if [ "$1" != 0 ]; then
    addresses+=("127.0.0.1:$(free_port)")
    roles+=(broker) listeners+=("PLAINTEXT://${addresses[-1]}")
  fi
  if [ "$1" = 1 ] && [ ${#secure_ports[@]} != 0 ]; then listeners+=("SSL://localhost:${secure_ports[0]}" "SASL://localhost:${secure_ports[1]}"); fi
  if [ "$1" = "$controller" ]; then roles+=(controller) listeners+=("CONTROLLER://$quorum"); fi
  printf '%s\n' "node.id=$1" "process.roles=${roles[*]}" "listeners=${listeners[*]}" "controller.quorum.voters=$controller@$quorum" "log.dirs=$data/$1" \
    {default,offsets.topic,transaction.state.log}".replication.factor=$brokers" "${settings[@]}" | cat "$root/tests/kafka/server.properties" - > "$data/$1.properties"
  "${jvm[@]}" "${quick[@]}" kafka.tools.StorageTool format -t "$cluster" -c "$data/$1.properties" "${format[@]}" > "$data/$1.log" 2>&1 \
    || { tail -n 20 "$data/$1.log" >&2; die "node $1 cannot be formatted"; }
}

launch() { # NODE
  : > "$data/$1.log"
  "${jvm[@]}" "${quick[@]}" -Xmx512m kafka.Kafka "$data/$1.properties" >> "$data/$1.log" 2>&1 < /dev/null &
  pids[$1]=$!
}

await() { # NODE
  local limit=$((SECONDS + 180))
  until grep -q 'Kafka Server started' "$data/$1.log"; do
    if ! kill -0 "${pids[$1]}" 2>/dev/null || [ $SECONDS -gt $limit ]; then tail -n 30 "$data/$1.log" >&2; die "node $1 does not start"; fi
    sleep 0.1
  done
}

end() { # SIGNAL NODE...
  for node in "${@:2}"; do kill "-$1" "${pids[node]}" 2>/dev/null || true; done
  for node in "${@:2}"; do
    wait "${pids[node]}" 2>/dev/null || true
    unset "pids[node]"
  done
} 2>/dev/null

serve() {
  install >/dev/null
  brokers=1 settings=() format=() secure_ports=() addresses=() pids=()
  data=$(mktemp -d "${TMPDIR:-/tmp}/weir-kafka.XXXXXX")
  trap 'end KILL "${!pids[@]}"; rm -rf "$data"' EXIT
  while [ $# != 0 ]; do
    case $1 in
      --brokers) brokers=$2 && shift ;;
      --feature) format+=(--feature "$2") && shift ;;
      --secure) secure ;;
      --optimised) quick=() ;;
      *=*) settings+=("$1") ;;
      *) die "no such option: $1" ;;
    esac
    shift
  done
  controller=$((brokers == 1)) quorum=127.0.0.1:$(free_port) cluster=w$(openssl rand -hex 10)A
  for node in $(seq "$controller" "$brokers"); do configure "$node"; launch "$node"; done
  for node in "${!pids[@]}"; do await "$node"; done
  echo "$data" "$(IFS=, && echo "${addresses[*]}")" "${secure_ports[@]/#/localhost:}"
  while read -r -a order; do
    case ${order[0]} in
      kill) end KILL "${order[@]:1}"; echo killed ;;
      stop) end TERM "${order[@]:1}"; echo stopped ;;
      freeze) kill -STOP "${pids[${order[1]}]}"; echo frozen ;;
      wake) kill -CONT "${pids[${order[1]}]}"; echo woken ;;
      start)
        for node in "${order[@]:1}"; do launch "$node"; done
        for node in "${order[@]:1}"; do await "$node"; done
        echo started
        ;;
      *) die "no such order: ${order[0]}" ;;
    esac
  done
}

case ${1:-} in
  install | serve | tool) "$@" ;;
  *) die "say 'install', 'serve' or 'tool'" ;;
esac
