#!/usr/bin/env bash
# Lints the workspace in the current folder, with its tests. Fails on any warning of clippy or of cargo itself.
#
#   lint-rust.sh CARGO_FLAG...
set -euo pipefail
. "$(dirname "$0")/common.sh"

# Cargo repeats the warnings of crates that are up to date.
messages=$(cargo clippy --all-targets --quiet --color never "$@" 2>&1) || die "$messages"
! grep -q '^warning' <<< "$messages" || die "$messages"
