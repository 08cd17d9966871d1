#!/usr/bin/env bash
# Writes records with Confluent's serializers, for tests. Installs them into the cache folder, if they are missing.
#
#   scripts/confluent.sh install
#   scripts/confluent.sh ARG...   runs tests/confluent/serialize.py
set -euo pipefail
. "$(dirname "$0")/common.sh"

packages=(confluent-kafka==2.16.2 fastavro==1.16.0 googleapis-common-protos==1.76.0 grpcio-tools==1.86.1 protobuf==7.37.1
  anyio==4.17.0 attrs==26.2.0 authlib==1.10.0 cachetools==8.0.5 certifi==2026.10.19.post1 cffi==2.1.1 cryptography==51.0.1
  h11==0.16.0 httpcore2==2.18.5 httpx2==2.18.5 idna==3.22 joserfc==1.8.0 truststore==0.10.5 typing-extensions==4.16.0)
folder=$cache/confluent-$(echo "${packages[*]}" | cksum | tr ' ' -)

[ $# -gt 0 ] || die "usage: confluent.sh install | ARG..."
pip_packages "$folder" "${packages[@]}"
readers=$("$root/scripts/parquet.sh" install)
[ "$1" = install ] || PYTHONPATH=$folder:$readers exec python3 -sB "$root/tests/confluent/serialize.py" "$@"
