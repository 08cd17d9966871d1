#!/usr/bin/env bash
# Installs Weir in each way that the manual names, into a new Debian system with its own systemd.
# The commands come from the manual itself. Needs root and `make package`.
#
#   run.sh [TEST...]
#
# `make soak` runs the test cargo_path. Like cargo_git, it compiles all plugins again.
set -Eeuo pipefail
. "$(dirname "$0")/../../scripts/common.sh"
trap 'say "${BASH_SOURCE[0]}:$LINENO failed: $BASH_COMMAND"' ERR
cd "$root"
. tests/install/system.sh
. tests/install/first-minute.sh
. tests/install/service.sh
. tests/install/container.sh

[ "$(id -u)" = 0 ] || die "only root can start the test system"
[ $# -gt 0 ] || set -- contents oldest_system container tarball package service missing_target cargo_git
boot
for name; do
  "test_$name"
  echo "test install::$name ... ok"
done
echo "install: $# passed, 0 failed"
