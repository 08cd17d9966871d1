#!/usr/bin/env bash
# With WEIR_CACHE, checkouts share one target folder, and cargo detects changes to our crates only by file
# modification time. Another checkout's fresh build looks newer than the sources here. So if another
# checkout built last, this script marks the sources here as changed.
#
# In CI, where nothing is edited, a clone of the same commit takes that checkout's times instead, and so
# reuses its objects.
set -euo pipefail
. "$(dirname "$0")/common.sh"

[ "$objects" != "$root/target" ] || exit 0
owner=$objects/checkout
last=$(cat "$owner" 2>/dev/null || true)
[ "$last" != "$root" ] || exit 0

# Prints a hash of a checkout's files. Fails if it has uncommitted changes.
contents() { # CHECKOUT
  [ -e "$1/.git" ] && [ -z "$(git -C "$1" status --porcelain)" ] && git -C "$1" rev-parse 'HEAD^{tree}'
}

cd "$root"
if [ -n "${CI:-}" ] && [ -n "$last" ] && theirs=$(contents "$last") && ours=$(contents .) && [ "$theirs" = "$ours" ]; then
  git ls-tree -r -t -z --name-only HEAD | while IFS= read -r -d '' path; do touch -h -r "$last/$path" "$path"; done
  # These compile the checkout's path into a program.
  git grep -l -z CARGO_MANIFEST_DIR -- 'host/*.rs' 'tests/*.rs' | xargs -0 touch
else
  find host wire sdk plugins guest-examples tests -name '*.rs' -not -path '*/target/*' -exec touch {} +
fi
mkdir -p "$objects"
printf '%s\n' "$root" > "$owner"
