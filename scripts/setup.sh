#!/usr/bin/env bash
# Checks for the required build tools. Lists all missing tools at once, and how to install them. Then
# makes sure that Rust compiles to WebAssembly components. The suites get their own tools from tools.sh.
#
#   setup.sh        for the demo, the plugins and the tests
#   setup.sh host   for the host alone, which needs no Python
set -euo pipefail
. "$(dirname "$0")/common.sh"

what=${1:-everything}

missing=()
need() { # COMMAND REMEDY
  command -v "$1" >/dev/null || missing+=("$1: $2")
}

rust_wanted=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' "$root/Cargo.toml" | head -n 1)
python_wanted=$(cat "$root/.python-version")

need rustup "install Rust with rustup"
need cc "a C compiler; on Debian: apt-get install build-essential"
[ "$what" = host ] || need python3 "install Python $python_wanted, with pip"

if command -v rustup >/dev/null; then
  rust=$(cd "$root" && rustc -V 2>/dev/null | awk '{ print $2 }') || true
  [ -n "$rust" ] || missing+=("rustc: rustup has no toolchain; 'rustup default stable' installs one")
  [ -z "$rust" ] || at_least "$rust_wanted" "$rust" || missing+=("rustc $rust_wanted or newer: this is $rust; run 'rustup update stable'")
fi
if [ "$what" != host ] && command -v python3 >/dev/null; then
  if python=$(python3 -c 'import sys; print("%d.%d" % sys.version_info[:2])'); then
    at_least "$python_wanted" "$python" || missing+=("python3 $python_wanted or newer: this is $python")
  else
    missing+=("python3: it is there and does not run; the message above says why")
  fi
fi

if [ ${#missing[@]} -gt 0 ]; then
  say "this machine lacks:"
  printf '  %s\n' "${missing[@]}" >&2
  exit 1
fi
cd "$root"
rustup target list --installed | grep -qx wasm32-wasip2 || { lock rustup && rustup target add wasm32-wasip2; }
