#!/bin/sh
# install-tool.sh TOOLS NAME VERSION: installs a Python package into TOOLS/NAME-VERSION, unless it
# is there. The folder appears by a rename, so several builds may run this at once.
set -eu
home=$1/$2-$3
[ -d "$home" ] && exit 0

if ! "$PYTHON" -m pip --version >/dev/null 2>&1; then
    echo "Python 3 with pip is needed to install $2. On Debian: apt-get install python3-pip" >&2
    exit 1
fi
echo "installing $2 $3 into $home"
mkdir -p "$1"
work=$(mktemp -d "$1/.$2-XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM
PIP_ROOT_USER_ACTION=ignore "$PYTHON" -m pip install --quiet --disable-pip-version-check \
    --no-compile --no-deps --only-binary :all: --target "$work/$2-$3" "$2==$3"
mv "$work/$2-$3" "$1/" 2>/dev/null || [ -d "$home" ]
