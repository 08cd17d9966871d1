#!/usr/bin/env bash
# Writes an archive of this folder with Weir 0.4.0 (commit d8841264).
#
#   RELEASED=… tests/data/upgrade-0.4.0/write.sh NAME
#
# RELEASED is a checkout of that commit, after `make for-tests steps flink-dev`. Needs sqlite3, pg_dump and jq.
# NAME is that of a pipeline NAME.yaml. expected/ in an archive holds what 0.4.0 itself made of the rest.
set -euo pipefail
# The scripts of later versions source this one.
version=${version:-0.4.0}
# shellcheck source=tests/data/common.sh
. "$(dirname "$0")/../common.sh"
broker='' store=''
# The servers end when this script closes their input.
mkfifo "$work/alive"
exec 8<> "$work/alive"
serve() { exec "$@" < "$work/alive" 8>&-; } # COMMAND...

configure() {
  local ledger=${url:+$url\\&schema=upgraded}
  printf %s "$port" > port
  sed "/same_target/d; s|PORT|$port|g; s|LEDGER|${ledger:-sqlite://weir.db}|; s|BROKER|$broker|; s|STORE|$store|" "$here/$name.yaml" > weir.yaml
}

crash_at() { # POINT ARGUMENT...
  local code=0
  WEIR_CRASH_AT=$1 weir-faults "${@:2}" --log warn || code=$?
  [ $code -gt 128 ]
}

in_a_copy() { # ARGUMENT...
  cp -a "$work/left" "$work/copy"
  (cd "$work/copy" && weir "$@" --log warn)
}

start_webhook() { read -r port < <(serve python3 "$here/../upgrade-0.3.0/webhook.py" "$work/requests"); }

start_kafka() { # PARTITIONS
  coproc server { "$scripts/kafka.sh" serve 8>&-; }
  read -r folder broker <&"${server[0]}"
  "$scripts/kafka.sh" tool TopicCommand --bootstrap-server "$broker" --create --topic orders --partitions "$1" --config retention.ms=-1
}

# The ledger knows the ids of cluster and topic, so keep the broker's data. The broker makes its indexes again.
save_broker() {
  echo 'kill 1' >&"${server[1]}"
  read -r _ <&"${server[0]}"
  cp -a "$folder/1" broker
  find broker \( -name '*index' -o -name .lock \) -delete
}

produce() { "$scripts/kafka.sh" tool ConsoleProducer --bootstrap-server "$broker" --topic orders "$@"; }

# The webhook refuses order 30. The host dies when a piece of that part is stored.
write_split() {
  start_webhook
  configure
  crash_at sink.send.after:5 run
  cp "$work/requests" sent
}

# Every sixth row has a field too many. The letters are corrected, and their replay dies after its second decision.
write_replay() {
  jq -r '"\(.id),\(.shop)"' in/orders.jsonl > expected/out
  { echo id,shop; sed '0~6s/$/,surplus/' expected/out; } > in/orders.csv
  rm in/orders.jsonl
  configure
  weir run --log error
  sed -i 's/,surplus//' rejected/*
  crash_at ledger.decide.after:2 replay p
}

# Only the records have the types, and `weir close` reads none. So the types of the last rows must come from the state.
write_schemas() {
  start_webhook
  start_kafka 1
  jq -c '{ schema: { type: "struct", fields: [
      { field: "id", type: "int32" }, { field: "at", type: "string" }, { field: "shop", type: "int64" },
      { field: "day", type: "int32", name: "org.apache.kafka.connect.data.Date" }] },
    payload: { id, at, shop: (.id % 3), day: .id } }' in/orders.jsonl | produce
  configure
  crash_at ledger.decide.after:4 run
  cp "$work/requests" sent
  in_a_copy close p
  cp -r "$work/copy/out" "$work/requests" expected
  save_broker
}

# The sink has stored the records of an epoch that is not decided.
write_keyed() {
  mkdir plugins
  ln -s "$RELEASED"/build/{steps/vrl,test-guests/faithless-keyed}.wasm plugins
  configure
  crash_at ledger.decide.before:3 run
  in_a_copy run
  cp -r "$work/copy/out" expected
  rm -r plugins
}

# A spool has schemas only if its sink asks for them. IN_GO is a built project of
# `weir new in-go --lang go --pattern deferred` whose `Open` calls `weirschema.Ask(false)`.
write_spool() {
  ln -s "${IN_GO:?}/plugins" .
  configure
  crash_at ledger.decide.after:3 run
  rm plugins
}

write_mysql() {
  start_mysql
  configure
  crash_at ledger.decide.after:4 run
  save_mysql
}

# Keeps the bucket's objects, and the place of the table's metadata.
write_iceberg() {
  local catalog key curl=(curl --noproxy '*' --silent --fail)
  local s3=("${curl[@]}" --aws-sigv4 aws:amz:us-east-1:s3 --user KEYOFTHETESTS:SecretOfTheTests)
  read -r port _ < <(serve "$scripts/s3.sh" serve minio)
  store=http://127.0.0.1:$port
  read -r catalog < <(serve "$scripts/iceberg.sh" serve "$store")
  port=${catalog##*:}
  configure
  crash_at ledger.decide.after:4 run
  "${curl[@]}" "$catalog/v1/namespaces/shop/tables/released" | jq -j '."metadata-location"' > metadata-location
  for key in $("${s3[@]}" "$store/iceberg" | grep -oP '<Key>\K[^<]+'); do
    "${s3[@]}" --create-dirs -o "bucket/$key" "$store/iceberg/${key//=/%3D}"
  done
}

# A submitted job delivers 600 changes of 40 keys, and stops with a savepoint.
write_flink() {
  local job
  start_kafka 2
  jq -r '"\({ id: (.id % 40) })\t\(if .id % 7 == 0 then null else .id %= 40 end)"' in/orders.jsonl |
    produce --reader-property parse.key=true --reader-property null.marker=null
  configure
  FLINK_HOME=$("$scripts/flink.sh" install)
  export FLINK_HOME FLINK_CONF_DIR=$work/conf FLINK_LOG_DIR=$work
  cp -r "$FLINK_HOME/conf" "$RELEASED/build/weir-flink.jar" "$work"
  printf '%s\n' "env.pid.dir: $work" 'rest.bind-address: 127.0.0.1' >> "$work/conf/config.yaml"
  trap '"$FLINK_HOME/bin/stop-cluster.sh"; rm -rf "$work"' EXIT
  "$FLINK_HOME/bin/start-cluster.sh"
  job=$(weir flink submit weir.yaml --parallelism 1 --checkpoints "$PWD/checkpoints" --jar "$work/weir-flink.jar")
  # shellcheck disable=SC2016 # for the inner shell
  timeout 300 bash -c 'until [ "$(cat out/* 2>/dev/null | wc -l)" = 600 ]; do sleep 1; done'
  "$FLINK_HOME/bin/flink" stop --savepointPath "file://$work/savepoints" "$job"
  mv "$work"/savepoints/* savepoint
  save_broker
}

mkdir in out rejected refused spools expected
orders > in/orders.jsonl
if [[ $name = *-postgres ]]; then read -r url < <(serve "$scripts/postgres.sh" serve); fi
"write_${name%-postgres}"
[ "$name" = worker ] || save_ledger
exec 8>&-
pack
