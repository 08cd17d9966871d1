#!/usr/bin/env bash
# Detects performance regressions: counts instructions with valgrind, and compares the counts with
# tests/bench/instructions.json. If valgrind is missing, tries to install it first.
#
#   instructions.sh BINARY [--bless]
set -euo pipefail
. "$(dirname "$0")/common.sh"

if ! command -v valgrind >/dev/null; then
  lock valgrind
  remedy="install valgrind (on Debian: apt-get install valgrind)"
  if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then die "there is no valgrind here: $remedy"; fi
  say "installing Debian's package valgrind"
  { apt-get -qq update && apt-get -qq install -y --no-install-recommends valgrind; } >&2 || die "that failed: $remedy"
fi
exec "$@"
