#!/usr/bin/env bash
# Builds plugins on the SDKs for C, Go, Python and TypeScript: FOLDER/<project's folder>.wasm.
#
#   build-on-sdk.sh FOLDER PROJECT...
set -euo pipefail
. "$(dirname "$0")/common.sh"

[ $# -ge 2 ] || die "usage: build-on-sdk.sh FOLDER PROJECT..."
folder=$1
shift
mkdir -p "$root/$folder"
for project; do
  make --silent --no-print-directory -C "$root/$project" TOOLS="$cache/tools" OUT="$root/$folder/$(basename "$project").wasm"
done
