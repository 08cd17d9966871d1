#!/usr/bin/env bash
# Lints the shell scripts with shellcheck, and checks the syntax of the Python scripts.
set -euo pipefail
. "$(dirname "$0")/common.sh"

cd "$root"
tools shellcheck
shellcheck -x -P scripts .ci/run scripts/*.sh packaging/postinst sdk/c/weir/scripts/*.sh tests/data/{.,upgrade-0.[3-9].*}/*.sh
shellcheck -x -P SCRIPTDIR --check-sourced tests/install/run.sh
python3 - scripts/*.py guest-examples/*/*.py <<'PY'
import ast, pathlib, sys
for name in sys.argv[1:]:
    ast.parse(pathlib.Path(name).read_text(encoding="utf-8"), name)
PY
