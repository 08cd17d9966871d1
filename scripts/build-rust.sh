#!/usr/bin/env bash
# Builds plugins in Rust: FOLDER/<crate's folder>.wasm for each crate that is a cdylib.
#
#   build-rust.sh FOLDER CRATE_FOLDER...
#
# The crates must belong to one workspace. PLUGIN_PROFILE names another profile than `release`.
set -euo pipefail
. "$(dirname "$0")/common.sh"

[ $# -ge 2 ] || die "usage: build-rust.sh FOLDER CRATE_FOLDER..."
folder=$root/$1
shift
mkdir -p "$folder"
packages=()
for crate; do packages+=(--package "$(sed -n '/^name = /{s/.*"\(.*\)"/\1/p;q;}' "$root/$crate/Cargo.toml")"); done

cd "$root/$1"
CARGO_TARGET_DIR=$plugin_objects \
  cargo build --profile "${PLUGIN_PROFILE:-release}" --target wasm32-wasip2 "${packages[@]}" --locked --message-format json-render-diagnostics |
  python3 "$root/scripts/collect-components.py" "$folder"
