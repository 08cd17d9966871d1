# shellcheck shell=bash
# The life of the service: start, reload, kill, upgrade, removal, and a new installation.

unit() { as_root "systemctl show --value --property $1 weir"; }
logged() { [[ $(as_root 'journalctl --unit weir') == *"$1"* ]]; }

test_service() {
  local state=$system/var/lib/weir config=$system/etc/weir/weir.yaml pid
  as_root "$(commands docs/start/install.md 'apt install')"
  [ "$(unit ActiveState)" = inactive ]
  as_root "$(commands docs/operate/deploy.md 'systemctl enable' | grep systemctl)"
  feed "$state" 0 999
  eventually holds "$state/out" 999
  as_root "$(commands docs/operate/deploy.md systemd-run)" < /dev/null 2>&1 | grep 'file:/out'
  pid=$(unit MainPID)
  [ "$(as_root "stat -c %U /proc/$pid")" = weir ]
  [ -n "$(ls "$system/var/cache/weir")" ]

  echo '    checkpoint: { interval: soon }' >> "$config"
  ! as_root 'systemctl reload weir' || die "a reload accepted a wrong configuration"
  sed -i s/soon/200ms/ "$config"
  as_root 'systemctl reload weir'
  eventually logged 'changed=["sample"]'
  [ "$(unit MainPID)" = "$pid" ]

  feed "$state" 1000 1999
  as_root "kill -9 $pid"
  feed "$state" 2000 2999
  eventually holds "$state/out" 2999

  dpkg-deb --raw-extract build/package/*.deb "$work/newer"
  sed -i '/^Version:/ s/$/+1/' "$work/newer/DEBIAN/control"
  dpkg-deb -Znone --build "$work/newer" "$system/srv/newer.deb"
  pid=$(unit MainPID)
  as_root 'dpkg --install newer.deb'
  [ "$(unit MainPID)" != "$pid" ]
  feed "$state" 3000 3999
  eventually holds "$state/out" 3999

  as_root 'dpkg --remove weir'
  [ "$(unit ActiveState)" = inactive ]
  grep -q 200ms "$config"
  # Even a purge keeps the ledger: the next installation writes only the new records.
  as_root 'dpkg --purge weir; dpkg --install newer.deb; systemctl start weir'
  feed "$state" 4000 4999
  eventually holds "$state/out" 4999
  as_root 'dpkg --purge weir'
}
