#!/usr/bin/env bash
# With WEIR_CACHE, checkouts share one target folder, and cargo detects changes to our crates only by file
# modification time. Another checkout's fresh build looks newer than the sources here. So if another
# checkout built last, this script marks the sources here as changed.
set -euo pipefail
. "$(dirname "$0")/common.sh"

[ "$objects" != "$root/target" ] || exit 0
owner=$objects/checkout
if [ "$(cat "$owner" 2>/dev/null || true)" != "$root" ]; then
  mkdir -p "$objects"
  find "$root"/{host,wire,sdk,plugins,guest-examples,tests} -name '*.rs' -not -path '*/target/*' -exec touch {} +
  printf '%s\n' "$root" > "$owner"
fi
