#!/usr/bin/env bash
# Installs Weir in each way that the manual names, into a new Debian system with its own systemd.
# The commands come from the manual itself. Needs root and `make package`.
#
#   run.sh [TEST...]
#
# The tests cargo_git and cargo_path compile all plugins again, so they run only by name:
# `make test-install-from-git` runs the first, and `make soak` the second.
set -Eeuo pipefail
. "$(dirname "$0")/../../scripts/common.sh"
trap 'say "${BASH_SOURCE[0]}:$LINENO failed: $BASH_COMMAND"' ERR
cd "$root"
. tests/install/system.sh
. tests/install/first-minute.sh
. tests/install/service.sh
. tests/install/container.sh

[ "$(id -u)" = 0 ] || die "only root can start the test system"
[ $# -gt 0 ] || set -- contents oldest_system container tarball package service missing_target
boot
for name; do
  "test_$name"
  echo "test install::$name ... ok"
done
echo "install: $# passed, 0 failed"
