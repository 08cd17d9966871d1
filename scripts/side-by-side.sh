#!/usr/bin/env bash
# Runs two commands at the same time, so that one computes while the other waits. The output of the
# second follows that of the first. Fails if either fails.
#
#   side-by-side.sh 'FIRST COMMAND' 'SECOND COMMAND'
set -euo pipefail
. "$(dirname "$0")/common.sh"

[ $# = 2 ] || die "usage: side-by-side.sh 'FIRST COMMAND' 'SECOND COMMAND'"
log=$(mktemp)
trap 'rm -f "$log"' EXIT

# Bash makes a background command ignore Ctrl-C, unless it runs in a subshell that resets the signal.
(trap - INT; exec bash -c "$2") > "$log" 2>&1 &
failed=()
bash -c "$1" || failed+=("$1")
[ -z "$(jobs -r)" ] || say "waiting for: $2"
wait $! || failed+=("$2")
cat "$log"
[ ${#failed[@]} = 0 ] || die "failed: ${failed[*]}"
