#!/usr/bin/env bash
# Writes an archive of this folder with Weir 0.3.0 (commit 1de85ed8).
#
#   RELEASED=… tests/data/upgrade-0.3.0/write.sh NAME
#
# RELEASED is a checkout of that commit, after `make dev faults`. Needs sqlite3 and pg_dump.
#
# For a pipeline NAME.yaml, the host crashes with decided transactions that no target has committed. A copy then runs
# to the end with the same version, and its output becomes expected/ in the archive. NAME can also be `flink`.
set -euo pipefail
version=0.3.0
# shellcheck source=tests/data/common.sh
. "$(dirname "$0")/../common.sh"

point=ledger.decide.after:4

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
    mysql) start_mysql ;;
    s3 | state-s3)
      coproc server { "$scripts/s3.sh" serve minio; }
      read -r port folder <&"${server[0]}"
      curl --noproxy '*' --silent --fail -X PUT --aws-sigv4 aws:amz:us-east-1:s3 --user KEYOFTHETESTS:SecretOfTheTests "http://127.0.0.1:$port/lake" ;;
  esac
}

save_server() {
  case $name in
    spool) cp "$work/requests" sent ;;
    s3 | state-s3) cp -a "$folder/data" minio && rm -rf minio/.minio.sys/tmp ;;
    mysql) save_mysql ;;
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
}

case $name in
  flink)
    cp "$here/WriteSavepoint.java" "$RELEASED/connectors/flink/src/test/java/weir/flink"
    "$RELEASED/scripts/flink-connector.sh" build "$(command -v weir)"
    "$RELEASED/scripts/flink-connector.sh" test -Dtest=WriteSavepoint "-Dweir.left=$PWD" ;;
  *) pipeline ;;
esac
pack
