#!/usr/bin/env bash
# Reads Parquet files with DuckDB and pyarrow, for tests. Installs both into the cache folder, if they
# are missing.
#
#   scripts/parquet.sh install          prints their folder
#   scripts/parquet.sh COMMAND ARG...   runs a command of parquet.py
set -euo pipefail
. "$(dirname "$0")/common.sh"

# DuckDB reaches a bucket through fsspec and pyarrow, because it would have to download its own client.
packages=(duckdb==2.0.1 pyarrow==27.0.0 fsspec==2026.9.0)
readers=$cache/$(IFS=-; echo "${packages[*]//==/-}")

[ $# -gt 0 ] || die "usage: parquet.sh install | COMMAND ARG..."
pip_packages "$readers" "${packages[@]}"
[ "$1" = install ] || AWS_EC2_METADATA_DISABLED=true PYTHONPATH=$readers exec python3 -B -s "$root/scripts/parquet.py" "$@"
echo "$readers"
