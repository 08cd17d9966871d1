#!/usr/bin/env bash
# Lints the workspace in the current folder, with its tests, and fails on any warning. Clippy runs inside a
# build of the tests, which reuses the objects of `make test`. `cargo clippy` would check all dependencies again.
#
#   lint-rust.sh CARGO_FLAG...
set -euo pipefail
. "$(dirname "$0")/common.sh"

# Cargo repeats the warnings of crates that are up to date.
messages=$(cargo --config 'build.rustc-workspace-wrapper="clippy-driver"' test --no-run --quiet --color never "$@" 2>&1) || die "$messages"
! grep -q '^warning' <<< "$messages" || die "$messages"
