#!/usr/bin/env bash
# Prints where the library is with which tests give one program a wall clock of its own, and installs it before where that is possible.
set -euo pipefail
. "$(dirname "$0")/common.sh"

# The build for programs with threads.
library() { find /usr/lib /usr/local/lib /opt/homebrew/lib -name 'libfaketimeMT*' -print -quit 2>/dev/null || true; }

if [ -z "$(library)" ]; then
  lock faketime
  debian_packages libfaketime
  [ -n "$(library)" ] || die "the package libfaketime has no libfaketimeMT"
fi
library
