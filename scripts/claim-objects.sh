#!/usr/bin/env bash
# All checkouts share one folder of objects, and cargo tells our crates in two checkouts apart only by the age of their files: what another
# checkout has just built looks newer than the sources here. So a checkout that was not the last one to build marks its sources as changed.
set -euo pipefail
. "$(dirname "$0")/common.sh"

owner=$CARGO_TARGET_DIR/checkout
if [ "$(cat "$owner" 2>/dev/null || true)" != "$root" ]; then
  mkdir -p "$CARGO_TARGET_DIR"
  find "$root"/{host,wire,plugins,guest-examples,tests} -name '*.rs' -not -path '*/target/*' -exec touch {} +
  printf '%s\n' "$root" > "$owner"
fi
