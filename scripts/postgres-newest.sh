#!/usr/bin/env bash
# Prints the folder of the newest PostgreSQL's programs, with pgvector. If it is missing, installs it
# into a cache folder, and changes no package of the system. It comes from conda-forge
# or, if that fails, from Debian's testing release.
set -euo pipefail
. "$(dirname "$0")/common.sh"

version=18
dir=$server_cache/postgres-$version

from_conda_forge() {
  conda_packages "$dir" "postgresql=$version" pgvector && ln -s bin "$dir/programs"
}

# Unpacks the server with all its libraries, and lets its programs use those.
from_debian() (
  command -v apt-get >/dev/null || die "this needs conda-forge, or Debian's apt-get"
  tools patchelf
  unpack_debian testing "$dir" "postgresql-$version" "postgresql-$version-pgvector" ||
    die "neither conda-forge nor Debian's testing release has PostgreSQL $version here"
  loader=$(find "$dir/usr/lib" -name 'ld-linux*' -type f -print -quit)
  for program in initdb pg_ctl postgres psql; do
    patchelf --set-interpreter "$loader" --force-rpath --set-rpath "$(dirname "$loader")" "$dir/usr/lib/postgresql/$version/bin/$program"
  done
  ln -s "usr/lib/postgresql/$version/bin" "$dir/programs"
)

if [ ! -e "$dir/programs" ]; then
  lock postgres-newest
  if [ ! -e "$dir/programs" ]; then
    say "installing PostgreSQL $version into $dir"
    umask 022
    rm -rf "$dir"
    mkdir -p "$server_cache"
    if ! from_conda_forge; then
      rm -rf "$dir"
      from_debian
    fi
  fi
fi
readlink -f "$dir/programs"
