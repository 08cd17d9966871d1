#!/usr/bin/env bash
# Prints the path of libfaketime, which tests use to give one program its own wall clock. If the
# library is missing, tries to install it first.
set -euo pipefail
. "$(dirname "$0")/common.sh"

# Finds the variant for multithreaded programs.
library() { find /usr/lib /usr/local/lib /opt/homebrew/lib -name 'libfaketimeMT*' -print -quit 2>/dev/null || true; }

if [ -z "$(library)" ]; then
  lock faketime
  debian_packages libfaketime
  [ -n "$(library)" ] || die "the package libfaketime has no libfaketimeMT"
fi
library
