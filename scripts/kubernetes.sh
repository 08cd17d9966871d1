#!/usr/bin/env bash
# Runs a private Kubernetes API server for tests, on a free port of 127.0.0.1. It has no nodes, so
# it starts no pod. If the programs are missing, installs them from conda-forge into a cache folder.
#
#   scripts/kubernetes.sh install                  installs the API server, etcd and kubectl
#   scripts/kubernetes.sh serve                    starts a server and prints its kubeconfig file. Exits when stdin closes
#   scripts/kubernetes.sh kubectl KUBECONFIG ARG...  runs kubectl on that server
#   scripts/kubernetes.sh json FILE                prints each object of a manifest as JSON, without a server
set -euo pipefail
. "$(dirname "$0")/common.sh"

version=1.34
dir=$server_cache/kubernetes-$version
token=a-token-of-the-tests

install() { conda_server "$dir" "kubernetes-server=$version" "kubernetes-client=$version" etcd; }

kubectl() { # KUBECONFIG ARG...
  "$dir/bin/kubectl" --kubeconfig "$1" --cache-dir "$(dirname "$1")/cache" "${@:2}"
}

write_kubeconfig() { # FOLDER PORT
  cat > "$1/kubeconfig" <<YAML
apiVersion: v1
kind: Config
clusters: [{ name: tests, cluster: { server: "https://127.0.0.1:$2", tls-server-name: localhost, certificate-authority: ca.pem } }]
users: [{ name: tests, user: { token: $token } }]
contexts: [{ name: tests, context: { cluster: tests, user: tests } }]
current-context: tests
YAML
}

# Runs both servers until SIGTERM, or until one of them ends.
run_servers() { # FOLDER PORT
  local clients peers
  clients=http://127.0.0.1:$(free_port)
  peers=http://127.0.0.1:$(free_port)
  trap 'kill -KILL $(jobs -p) 2>/dev/null; wait' EXIT
  trap exit TERM
  "$dir/bin/etcd" --data-dir "$1/etcd" --listen-client-urls "$clients" --advertise-client-urls "$clients" \
    --listen-peer-urls "$peers" --initial-advertise-peer-urls "$peers" --initial-cluster "default=$peers" &
  # Without a controller manager, no namespace gets the service account that a pod would need.
  "$dir/bin/kube-apiserver" --etcd-servers "$clients" --bind-address 127.0.0.1 --advertise-address 127.0.0.1 \
    --secure-port "$2" --endpoint-reconciler-type none --service-cluster-ip-range 127.1.0.0/24 \
    --tls-cert-file "$1/server.pem" --tls-private-key-file "$1/server.key" --token-auth-file "$1/tokens" \
    --service-account-issuer https://localhost --service-account-key-file "$1/client.pem" \
    --service-account-signing-key-file "$1/client.key" --disable-admission-plugins ServiceAccount &
  wait -n
}

is_ready() { kubectl "$1/kubeconfig" get --raw /readyz > /dev/null; } # FOLDER

serve() {
  local port
  install
  port=$(free_port)
  folder=$(mktemp -d)
  certificates "$folder"
  echo "$token,admin,1,system:masters" > "$folder/tokens"
  write_kubeconfig "$folder" "$port"
  run_servers "$folder" "$port" > "$folder/log" 2>&1 < /dev/null &
  serve_child $! "$folder" "$folder/kubeconfig" is_ready "$folder"
}

json() { # FILE
  install
  "$dir/bin/kubectl" --kubeconfig /dev/null patch --local --filename "$1" --type merge --patch '{}' --output json
}

case ${1:-} in
  install) install ;;
  serve) serve ;;
  kubectl) kubectl "${@:2}" ;;
  json) json "${2:?name the manifest}" ;;
  *) die "usage: kubernetes.sh install | serve | kubectl KUBECONFIG ARG... | json FILE" ;;
esac
