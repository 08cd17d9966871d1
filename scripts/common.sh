# shellcheck shell=bash
# Shared helpers for the scripts in this folder. Source this file instead of running it.

# shellcheck disable=SC2034 # for the scripts that source this
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
# Toolchains, builders and servers: slow to build, but safe to delete.
cache=${WEIR_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/weir}
# Root runs some servers as another user, who cannot read root's home.
# shellcheck disable=SC2034 # for the scripts that source this
if [ "$EUID" = 0 ]; then server_cache=${WEIR_SERVER_CACHE:-/var/cache/weir}; else server_cache=${WEIR_SERVER_CACHE:-$cache}; fi
# The programs that tools.sh has installed.
PATH=$cache/bin:$PATH
# Python's packages are installed for one version, so pyenv must follow .python-version in every folder.
export PYENV_DIR=$root
# Compiled crates. The Makefile moves them into the cache folder if the user sets WEIR_CACHE.
objects=${CARGO_TARGET_DIR:-$root/target}
# shellcheck disable=SC2034 # for the scripts that source this
plugin_objects=$objects/plugins
me=$(basename "$0" .sh)
mkdir -p "$cache"

# Messages go to stderr, because stdout carries results.
say() { echo "$me: $*" >&2; }
die() { say "$*"; exit 1; }

at_least() { [ "$(printf '%s\n' "$1" "$2" | sort -V | head -n 1)" = "$1" ]; } # MINIMUM VERSION

tools() { "$root/scripts/tools.sh" "$@"; } # TOOL...

# `make test` sets this for its tests, so that a test in the wrong place also fails on a machine that has all servers.
[ -z "${WEIR_TEST_WITHOUT_SERVERS:-}" ] || die "a test of 'make test' needs this script; move the test into a suite of tests/suites.txt"

# Waits for the lock NAME, and holds it until this process exits. On systems without flock (macOS),
# the caller must avoid concurrent builds.
lock() { # NAME
  command -v flock >/dev/null || return 0
  exec 9> "$cache/$1.lock"
  flock 9
}

# True when OUTPUT is missing or older than any of the files and folders given.
stale() { # OUTPUT INPUT...
  local output=$1; shift
  [ -e "$output" ] || return 0
  [ -n "$(find -L "$@" -type f -newer "$output" -print -quit)" ]
}

# Prints a free port below the ephemeral range. The system could give an ephemeral port to another
# process while the server is stopped.
free_port() {
  local handed_out
  handed_out=$(cut -f 1 /proc/sys/net/ipv4/ip_local_port_range 2>/dev/null || echo 32768)
  python3 - "$handed_out" <<'PY'
import random, socket, sys
below = range(1024, int(sys.argv[1]))
# Fall back to 0 (any free port), in case the ephemeral range covers all ports.
for port in [*random.sample(below, len(below)), 0]:
    with socket.socket() as listener:
        try:
            listener.bind(("127.0.0.1", port))
        except OSError:
            continue
        print(listener.getsockname()[1])
        break
PY
}

# Reads the orders `stop` and `start` until stdin closes, and calls the script's functions of those names.
obey_orders() {
  local order
  while read -r order; do
    case $order in
      stop) stop && echo stopped ;;
      start) start && echo started ;;
      *) die "no such order: $order" ;;
    esac
  done
}

# Installs the given Debian packages if they are missing. A package with a service belongs in tools.sh.
debian_packages() { # PACKAGE...
  local package absent=()
  for package; do
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || absent+=("$package")
  done
  [ ${#absent[@]} -gt 0 ] || return 0
  if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then die "this needs Debian's packages: apt-get install ${absent[*]}"; fi
  say "installing ${absent[*]}"
  { apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends "${absent[@]}"; } >&2
}

# Unpacks packages of a Debian release, and all libraries that they need, into a folder. It needs no
# root, and runs no script of a package. RELEASE is an argument of apt-sources.py.
unpack_debian() ( # RELEASE FOLDER PACKAGE...
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  mkdir -p "$work"/{sources,lists/partial,archives/partial} "$2"
  touch "$work/status"
  python3 "$root/scripts/apt-sources.py" "$1" > "$work/sources/weir.sources" || exit
  apt=(apt-get -qq -o Dir::Etc::sourcelist=/dev/null -o "Dir::Etc::sourceparts=$work/sources" -o "Dir::State::Lists=$work/lists"
    -o "Dir::State::status=$work/status" -o "Dir::Cache=$work" -o Debug::NoLocking=1 -o Acquire::Languages=none)
  chmod 755 "$work"
  [ "$(id -u)" != 0 ] || chown _apt "$work"/*/partial
  # The update fails if one source lacks the release. Only the download must succeed.
  "${apt[@]}" update >&2 || true
  "${apt[@]}" install -y --download-only --no-install-recommends "${@:3}" >&2 || exit
  shopt -s nullglob
  # The packages of one product begin with the same word.
  for package in "$work"/archives/{lib,zlib,"${3%%-*}"}*.deb; do dpkg-deb -x "$package" "$2" || exit; done
)

# Writes a script that runs a program of `unpack_debian` with the libraries of its folder.
wrap_unpacked() { # FOLDER PROGRAM SCRIPT
  local loader libraries
  loader=$(find "$1" -name 'ld-linux*' -type f -print -quit)
  libraries=$(find "$1" -name 'lib*.so*' -printf '%h\n' | sort -u | paste -s -d :)
  printf '#!/usr/bin/env bash\nexec %q --library-path %q %q "$@"\n' "$loader" "$libraries" "$1/$2" > "$3"
  chmod +x "$3"
}

# Installs Python packages without their dependencies into a folder for PYTHONPATH, unless it exists.
pip_packages() ( # FOLDER PACKAGE...
  [ -d "$1" ] || lock "$(basename "$1")"
  [ ! -d "$1" ] || return 0
  python3 -m pip --version >/dev/null 2>&1 || debian_packages python3-pip
  say "installing ${*:2}"
  rm -rf "$1.partial"
  python3 -m pip install --quiet --disable-pip-version-check --no-deps --no-compile --only-binary :all: --target "$1.partial" "${@:2}" >&2 &&
    mv "$1.partial" "$1"
)

# Gets the jars of tests/NAME/pom.xml, whose property NAME is the version, and compiles the programs beside it. Prints
# their class path. It runs in a subshell, so that no program inherits the lock.
java_programs() ( # NAME VERSION SIZE [JAVAC_FLAG...]
  sources=$root/tests/$1
  jars=$cache/$1-$2-$(cksum <"$sources/pom.xml" | tr ' ' -)
  # Checkouts with other programs can share the cache.
  classes=$cache/$1-classes/$(cat "$sources"/*.java | cksum | tr ' ' -)
  lock "$1"
  tools java || exit
  if [ ! -d "$jars" ]; then
    tools maven || exit
    say "getting version $2 ($3)"
    rm -rf "$jars.partial"
    mvn -q -B -f "$sources/pom.xml" "-D$1=$2" dependency:copy-dependencies -DincludeScope=runtime "-DoutputDirectory=$jars.partial" >&2 || exit
    mv "$jars.partial" "$jars"
  fi
  if [ ! -d "$classes" ]; then
    rm -rf "$classes.partial"
    javac -J-XX:TieredStopAtLevel=1 -proc:none -encoding UTF-8 "${@:4}" -d "$classes.partial" -cp "$jars/*" "$sources"/*.java >&2 || exit
    mv "$classes.partial" "$classes"
  fi
  echo "$classes:$jars/*"
)

# Installs packages of conda-forge, and all that they need, into a new folder.
conda_packages() { # FOLDER PACKAGE...
  local rattler=$cache/py-rattler-0.30.0
  if command -v micromamba >/dev/null; then
    micromamba create -q -y -p "$1" --override-channels -c conda-forge "${@:2}" >&2
  else
    pip_packages "$rattler" "py-rattler==${rattler##*-}" && PYTHONPATH=$rattler python3 "$root/scripts/conda.py" "$@"
  fi
}

# Installs a server of conda-forge into a folder, unless an earlier call has completed that.
conda_server() ( # FOLDER PACKAGE...
  [ -e "$1/installed" ] || lock "$(basename "$1")"
  [ ! -e "$1/installed" ] || return 0
  say "installing ${*:2} into $1"
  umask 022
  rm -rf "$1"
  mkdir -p "$(dirname "$1")"
  conda_packages "$@" && touch "$1/installed"
)

# Prints a server's address as soon as the command succeeds. When stdin closes, it ends the server and removes
# its folder. The server writes its log to FOLDER/log.
serve_child() { # PID FOLDER ADDRESS COMMAND...
  pid=$1 folder=$2
  trap 'kill "$pid" 2>/dev/null; wait; rm -rf "$folder"' EXIT
  for _ in $(seq 600); do
    if "${@:4}" 2>/dev/null; then
      echo "$3"
      cat > /dev/null
      return
    fi
    kill -0 "$pid" 2>/dev/null || break
    sleep 0.1
  done
  die "the server did not start: $(cat "$folder/log")"
}

# Makes a private authority, and signs certificates for the server `localhost` and the user `client`:
# FOLDER/{ca,server,client}.{pem,key}.
certificates() { # FOLDER
  local signed=(-CA "$1/ca.pem" -CAkey "$1/ca.key" -addext basicConstraints=CA:FALSE)
  tools openssl
  # Python refuses an authority without this usage.
  certificate "$1" ca -addext keyUsage=critical,keyCertSign,cRLSign
  certificate "$1" server "${signed[@]}" -addext subjectAltName=DNS:localhost
  certificate "$1" client "${signed[@]}"
}

certificate() { # FOLDER NAME [ARG...]
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=$2" -keyout "$1/$2.key" -out "$1/$2.pem" "${@:3}" 2>/dev/null
}
