# shellcheck shell=bash
# A minimal Debian system without a network, and the helpers of the tests that run in it.

work=$(mktemp -d /tmp/weir-install-XXXXXX)
system=$work/system
nspawn='' init=''

halt() {
  if [ -n "$nspawn" ]; then kill "$nspawn" && wait "$nspawn"; fi || true
  rm -rf --one-file-system "$work"
}
trap halt EXIT

# Unpacks a new system of this machine's Debian release.
new_system() { # FOLDER
  local image=$cache/debian.tar
  if [ ! -e "$image" ]; then
    python3 scripts/apt-sources.py this > "$work/debian.sources"
    mmdebstrap --variant=apt --include=systemd,dbus,sudo --setup-hook='sync-in /etc/apt/apt.conf.d /etc/apt/apt.conf.d' \
      '' "$work/debian.tar" "$work/debian.sources"
    mv "$work/debian.tar" "$image"
  fi
  mkdir "$1"
  tar -C "$1" --numeric-owner --exclude './etc/apt/apt.conf.d/*' -xf "$image"
}

boot() {
  debian_packages mmdebstrap bubblewrap procps
  tools systemd-nspawn
  chmod 755 "$work"
  new_system "$system"
  echo localhost > "$system/etc/hostname"
  echo "127.0.0.1 localhost" > "$system/etc/hosts"
  cp build/package/{*.deb,*.tar.gz,SHA256SUMS} "$system/srv"
  systemd-nspawn --quiet --boot --register=no --keep-unit --private-network --link-journal=no \
    --console=read-only --directory "$system" > "$work/console" &
  nspawn=$!
  eventually is_booted
}

is_booted() {
  init=$(pgrep -P "$nspawn" -x systemd) && as_root 'systemctl is-active --quiet multi-user.target' 2>/dev/null
}

inside() { env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin nsenter --all --target "$init" "$@"; }

# Runs commands in the folder of the downloads.
as_root() { inside bash -eo pipefail -c "cd /srv; $1"; }

# Runs commands as a user without a home directory.
as_nobody() { # FOLDER COMMANDS
  inside setpriv --reuid nobody --regid nogroup --clear-groups env HOME=/nonexistent bash -ec "cd $1; $2"
}

eventually() {
  local end=$((SECONDS + 90))
  until "$@"; do
    [ $SECONDS -lt $end ] || die "still false after 90 s: $*"
    sleep 0.1
  done
}

# Prints the first shell block of a page that contains a text.
commands() { # PAGE TEXT
  awk -v text="$2" 'BEGIN { RS = "```" } sub(/^(ba)?sh\n/, "") && index($0, text) { print; found = 1; exit } END { exit !found }' "$1"
}

# Appends numbered records to the sample pipeline's input.
feed() { seq -f '{"id":%.0f,"note":"x"}' "$2" "$3" >> "$1/in/numbers.jsonl"; } # STATE FIRST LAST

# True if the files of a folder hold each id from 0 to LAST once.
holds() { # FOLDER LAST
  cmp -s <(seq 0 "$2") <(find "$1" -name '[!.]*.jsonl' -exec cat {} + | sed -E 's/^\{"id":([0-9]+),.*\}$/\1/' | sort -n)
}
