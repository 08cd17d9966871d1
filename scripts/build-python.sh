#!/usr/bin/env bash
# Builds a Python plugin with componentize-py, unless COMPONENT is newer than its inputs.
#
#   build-python.sh EXAMPLE WIT WORLD COMPONENT
#
# EXAMPLE holds the modules (app.py is the entry point) and requirements.txt with the builder's
# version. The script installs the builder in a virtual environment in the cache folder.
set -euo pipefail
. "$(dirname "$0")/common.sh"

[ $# = 4 ] || die "usage: build-python.sh EXAMPLE WIT WORLD COMPONENT"
example=$root/$1
contract=$root/$2
world=$3
component=$root/$4
stale "$component" "$example"/*.py "$example/requirements.txt" "$contract" "$root/scripts/build-python.sh" || exit 0

builder=$cache/python-builder
lock python-builder
if ! cmp -s "$example/requirements.txt" "$builder/requirements.txt"; then
  say "installing componentize-py"
  rm -rf "$builder"
  python3 -m venv "$builder" ||
    die "Python cannot make a virtual environment (on Debian: apt-get install python3-venv)"
  "$builder/bin/pip" install --quiet --disable-pip-version-check --require-hashes -r "$example/requirements.txt" >&2
  cp "$example/requirements.txt" "$builder/"
fi

# Build from a copy, because the builder writes files next to the modules.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/modules"
cp "$example"/*.py "$work/modules/"
mkdir -p "$(dirname "$component")"
"$builder/bin/componentize-py" --quiet --wit-path "$contract" --world "$world" \
  componentize --python-path "$work/modules" --output "$work/component.wasm" app >&2
python3 "$root/scripts/check-component.py" "$work/component.wasm" 2> "$work/check" || { cat "$work/check" >&2; exit 1; }
cp "$work/component.wasm" "$component.partial"
mv "$component.partial" "$component"
sed "s#$work/component.wasm#$component#" "$work/check" >&2
