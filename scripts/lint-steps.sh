#!/usr/bin/env bash
# Checks the formatting of plugins/vrl, and lints it for WebAssembly. Clippy runs inside a build, which
# reuses the objects of `make steps`. `cargo clippy` would check all of VRL's dependencies again.
set -euo pipefail
. "$(dirname "$0")/common.sh"

cd "$root/plugins/vrl"
cargo fmt --check
export CARGO_TARGET_DIR=$plugin_objects
RUSTC_WORKSPACE_WRAPPER=clippy-driver cargo rustc -p weir-step-vrl --release --locked -- -D warnings
