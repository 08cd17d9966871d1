#!/usr/bin/env bash
# Installs the tools that this machine lacks into the cache folder. It needs no root, and changes no
# package or service of the machine. The Makefile and common.sh put their programs on PATH.
#
#   tools.sh TOOL...
set -euo pipefail
. "$(dirname "$0")/common.sh"

go_wanted=$(sed -n 's/^go //p' "$root/sdk/go/weir/go.mod")
java_wanted=25
node_wanted=26
python_wanted=$(cat "$root/.python-version")

has() { command -v "$1" >/dev/null; }

# True if the command prints a version of at least MINIMUM.
has_version() { # MINIMUM COMMAND...
  local printed
  printed=$("${@:2}" 2>/dev/null) && [[ $printed =~ [0-9][0-9.]* ]] && at_least "$1" "${BASH_REMATCH[0]}"
}

# Prints an empty place for a tool.
new_home() { # CACHE TOOL
  say "installing $2 into $1/toolchains"
  rm -rf "$1/toolchains/$2"
  mkdir -p "$1/toolchains" "$cache/bin"
  echo "$1/toolchains/$2"
}

from_conda_forge() { # 'PROGRAM...' PACKAGE...
  local home program
  home=$(new_home "$cache" "$tool")
  conda_packages "$home" "${@:2}" || die "cannot get ${*:2} from conda-forge; install $tool yourself"
  for program in $1; do ln -sf "$home/bin/$program" "$cache/bin"; done
}

from_debian() { # 'PATH...' PACKAGE...
  local home path
  home=$(new_home "$server_cache" "$tool")
  unpack_debian this "$home" "${@:2}" || die "cannot get ${*:2} from Debian; install $tool yourself"
  for path in $1; do
    wrap_unpacked "$home" "$path" "$home/${path##*/}"
    ln -sf "$home/${path##*/}" "$cache/bin"
  done
}

# It starts copies of itself, so it runs on this machine's loader and C library.
unpack_chromium() {
  local home
  home=$(new_home "$server_cache" chromium)
  unpack_debian this "$home" chromium || die "cannot get chromium from Debian; install it yourself"
  unpack_debian this "$home" fonts-dejavu-core
  find "$home" \( -name libc.so.6 -o -name libm.so.6 \) -delete
  echo "<fontconfig><dir>$home/usr/share/fonts</dir></fontconfig>" > "$home/fonts.conf"
  printf '#!/usr/bin/env bash\nFONTCONFIG_FILE=%q LD_LIBRARY_PATH=%q exec %q "$@"\n' "$home/fonts.conf" \
    "$(find "$home" -name 'lib*.so*' -printf '%h\n' | sort -u | paste -s -d :)" "$home/usr/lib/chromium/chromium" > "$cache/bin/chromium"
  chmod +x "$cache/bin/chromium"
}

umask 022
for tool; do
  lock "tool-$tool"
  case $tool in
    go) has_version "$go_wanted" go version || from_conda_forge 'go gofmt' "go-nocgo>=$go_wanted" ;;
    java) has_version $java_wanted javac -J-XX:TieredStopAtLevel=1 --version || from_conda_forge 'jar java javac' "openjdk=$java_wanted" ;;
    maven) has mvn || from_conda_forge mvn maven=3 "openjdk=$java_wanted" ;;
    node) { has_version $node_wanted node --version && has npm; } || from_conda_forge 'node npm' "nodejs=$node_wanted" ;;
    python) { has_version "$python_wanted" python3 --version && python3 -c 'import ensurepip, pip, venv' 2>/dev/null; } ||
      from_conda_forge python3 "python=$python_wanted" pip ;;
    actionlint | cargo-deny | curl | openssl | oras | shellcheck | valgrind) has "$tool" || from_conda_forge "$tool" "$tool" ;;
    chromium) has chromium || unpack_chromium ;;
    docker-registry) has docker-registry || from_debian usr/bin/docker-registry docker-registry ;;
    mdbook) has_version 0.5 mdbook --version || from_conda_forge mdbook mdbook=0.5 ;;
    mosquitto) has mosquitto || from_debian usr/sbin/mosquitto mosquitto ;;
    nats) has nats-server || from_debian usr/sbin/nats-server nats-server ;;
    patchelf) has patchelf || from_debian usr/bin/patchelf patchelf ;;
    pgbouncer) has pgbouncer || from_debian usr/sbin/pgbouncer pgbouncer ;;
    prometheus | promtool) has "$tool" || from_debian "usr/bin/$tool" prometheus ;;
    rabbitmq) [ -e "$cache/bin/rabbitmq-server" ] || from_conda_forge rabbitmq-server rabbitmq-server=4 ;;
    systemd-nspawn) has systemd-nspawn || from_debian usr/bin/systemd-nspawn systemd-container ;;
    valkey) has valkey-server || has redis-server || from_debian 'usr/bin/redis-cli usr/bin/redis-server' redis-server ;;
    *) die "no such tool: $tool" ;;
  esac
done
