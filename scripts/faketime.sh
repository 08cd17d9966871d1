#!/usr/bin/env bash
# Prints the path of libfaketime, which tests use to give one program its own wall clock. If the
# library is missing, unpacks Debian's into the cache folder.
set -euo pipefail
. "$(dirname "$0")/common.sh"

home=$cache/faketime

# Finds the variant for multithreaded programs.
library() { find "$home" /usr/lib /usr/local/lib /opt/homebrew/lib -name 'libfaketimeMT*' -print -quit 2>/dev/null || true; }

lock faketime
if [ -z "$(library)" ]; then
  unpack_debian this "$home" libfaketime || die "cannot get libfaketime from Debian; install it yourself"
  [ -n "$(library)" ] || die "the package libfaketime has no libfaketimeMT"
fi
library
