#!/usr/bin/env bash
# Runs Debian's docker-registry for tests, on a free port of 127.0.0.1.
#
#   scripts/registry.sh install         puts it and oras into the cache folder, if they are missing
#   scripts/registry.sh serve [REALM]   starts an empty one, and prints its port and its folder. Exits when stdin closes
#
# It has TLS for the name `localhost`, and the folder holds ca.pem. With REALM, the URL of a login
# service, it has no TLS, and admits only the token in the folder's file `token`, for the repository team/orders.
set -euo pipefail
. "$(dirname "$0")/common.sh"

install() { tools docker-registry oras openssl; }

base64url() { openssl base64 -A | tr '+/' '-_' | tr -d =; }

require_token() { # REALM
  local certificate signed access='[{"type":"repository","name":"team/orders","actions":["pull","push"]}]'
  openssl req -x509 -newkey rsa:2048 -nodes -keyout login.key -out login.pem -subj /CN=login 2>/dev/null
  certificate=$(openssl x509 -in login.pem -outform DER | openssl base64 -A)
  signed=$(printf '{"alg":"RS256","x5c":["%s"]}' "$certificate" | base64url)
  signed+=.$(printf '{"iss":"login","aud":"registry","exp":%d,"access":%s}' $(($(date +%s) + 3600)) "$access" | base64url)
  printf %s "$signed.$(printf %s "$signed" | openssl dgst -sha256 -sign login.key | base64url)" > token
  echo "auth: { token: { realm: '$1', service: registry, issuer: login, rootcertbundle: login.pem } }" >> config.yml
}

serve() { # [REALM]
  local port tls=", tls: { certificate: server.pem, key: server.key }"
  [ $# = 0 ] || tls=
  install
  folder=$(mktemp -d)
  trap 'kill "${server:-}" 2>/dev/null; rm -rf "$folder"' EXIT
  cd "$folder"
  certificates "$folder"
  cat > config.yml <<YAML
version: 0.1
storage: { filesystem: { rootdirectory: "$folder/data" } }
http: { addr: "127.0.0.1:0"$tls }
YAML
  [ $# = 0 ] || require_token "$1"
  : > log
  docker-registry serve config.yml >> log 2>&1 &
  server=$!
  until port=$(sed -n 's/.*listening on 127.0.0.1:\([0-9]*\).*/\1/p' log | grep .); do
    kill -0 $server || die "the registry does not start: $(cat log)"
    sleep 0.1
  done
  echo "$port $folder"
  cat > /dev/null
}

case ${1:-} in
  install) install ;;
  serve) serve "${@:2}" ;;
  *) die "usage: registry.sh install | serve [REALM]" ;;
esac
