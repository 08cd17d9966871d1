# shellcheck shell=bash
# The Containerfile's layout under bwrap, which needs no container engine.

instruction() { sed -n "s/^$1 //p" Containerfile; }

test_container() {
  local image=$work/image from to volume user variable command sandbox pid
  new_system "$image"
  # The test needs no certificate authorities.
  instruction RUN | grep -v apt-get | chroot "$image" sh -e
  instruction COPY | while read -r from to; do cp -rT "build/package/tree/$from" "$image$to"; done
  volume=$(instruction VOLUME) user=$(instruction USER) variable=$(instruction ENV)
  read -ra command <<< "$({ instruction ENTRYPOINT; instruction CMD; } | tr -d '[],' | xargs)"

  feed "$image$volume" 0 999
  # Root creates the namespaces, because Ubuntu's kernel does not let other users do that.
  env -i PATH=/usr/bin "$variable" \
    bwrap --unshare-{pid,net,ipc,uts} --as-pid-1 --die-with-parent --ro-bind "$image" / --proc /proc --dev /dev \
    --bind "$image$volume" "$volume" --chdir "$(instruction WORKDIR)" \
    setpriv --reuid "${user%:*}" --regid "${user#*:}" --clear-groups --pdeathsig keep "${command[@]}" &
  sandbox=$!
  eventually holds "$image$volume/out" 999
  pid=$(pgrep -P $sandbox -x weir)
  grep -qP '^NSpid:.*\t1$' "/proc/$pid/status"
  [ "$(stat -c %u "/proc/$pid")" != 0 ]
  # The kernel drops a signal to PID 1 unless the process handles it.
  kill -TERM "$pid"
  eventually test ! -d "/proc/$pid"
  wait $sandbox
  [ -n "$(ls "$image${variable#*=}/weir/compiled")" ]
}
