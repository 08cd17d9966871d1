#!/usr/bin/env bash
# Prints the folder of the newest PostgreSQL's programs, with pgvector. If it is missing, installs it
# into a cache folder, and changes no package of the system but patchelf. It comes from conda-forge
# where micromamba is installed, and otherwise from Debian's testing release.
set -euo pipefail
. "$(dirname "$0")/common.sh"

version=18
# Root runs the server as another user, who cannot read root's home.
if [ "$(id -u)" = 0 ]; then place=${WEIR_SERVER_CACHE:-/var/cache/weir}; else place=${WEIR_SERVER_CACHE:-$cache}; fi
dir=$place/postgres-$version

from_conda_forge() {
  micromamba create -q -y -p "$dir" -c conda-forge "postgresql=$version" pgvector >&2 && ln -s bin "$dir/programs"
}

# Unpacks the server with all its libraries, and lets its programs use those.
from_debian() (
  command -v apt-get >/dev/null || die "this needs micromamba, or Debian's apt-get"
  command -v patchelf >/dev/null || debian_packages patchelf
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  mkdir -p "$work"/{sources,lists/partial,archives/partial} "$dir"
  touch "$work/status"
  python3 "$root/scripts/apt-sources.py" testing > "$work/sources/weir.sources"
  apt=(apt-get -qq -o Dir::Etc::sourcelist=/dev/null -o "Dir::Etc::sourceparts=$work/sources" -o "Dir::State::Lists=$work/lists"
    -o "Dir::State::status=$work/status" -o "Dir::Cache=$work" -o Debug::NoLocking=1 -o Acquire::Languages=none)
  chmod 755 "$work"
  [ "$(id -u)" != 0 ] || chown _apt "$work"/*/partial
  # The update fails if one source lacks the release. Only the download must succeed.
  "${apt[@]}" update >&2 || true
  "${apt[@]}" install -y --download-only --no-install-recommends "postgresql-$version" "postgresql-$version-pgvector" >&2 ||
    die "Debian's testing release has no postgresql-$version here; install micromamba"
  for package in "$work"/archives/{lib,zlib,postgresql}*.deb; do dpkg-deb -x "$package" "$dir"; done
  loader=$(find "$dir/usr/lib" -name 'ld-linux*' -type f -print -quit)
  for program in initdb pg_ctl postgres; do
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
    mkdir -p "$place"
    if ! command -v micromamba >/dev/null || ! from_conda_forge; then
      rm -rf "$dir"
      from_debian
    fi
  fi
fi
readlink -f "$dir/programs"
