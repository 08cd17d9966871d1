#!/usr/bin/env bash
# Runs `make demo` and then `make test` as a newcomer does: in a new clone, with an empty cache
# folder, and without the settings of CI or of the calling make. The clone also gets the changes
# that are not committed. It is removed after a success, and kept after a failure.
set -euo pipefail
. "$(dirname "$0")/common.sh"

work=$cache/fresh-clone
rm -rf "$work"
git clone --quiet --no-checkout "$root" "$work/weir"
git -C "$work/weir" reset --quiet
git -C "$root" ls-files -z --cached --others --exclude-standard |
  tar -C "$root" --null --files-from - --ignore-failed-read --create |
  tar -C "$work/weir" --extract --touch --no-same-owner

# Cargo's downloads and the Rust toolchain stay available, because they belong to the machine.
unset CI CARGO_TARGET_DIR MAKEFLAGS MAKELEVEL MFLAGS ONLY PLUGIN_PROFILE RUST_TEST_THREADS "${!WEIR_@}"
PATH=${PATH//"$cache/bin:"/}
export XDG_CACHE_HOME=$work/cache

cd "$work/weir"
scripts/timed.sh 'make demo' make demo || die "make demo failed in $work/weir"
make test || die "make test failed in $work/weir"
rm -rf "$work"
