#!/bin/sh
# dpkg passes an action. rpm passes the number of installed versions, which is 2 during an upgrade.
set -e
units="bulrush-agent.service bulrush-manager.service"

case "$1" in
  configure | abort-remove)
    for unit in $units; do
      # This is true on a first install, and false once an administrator has disabled the unit.
      if deb-systemd-helper --quiet was-enabled $unit; then deb-systemd-helper enable $unit; fi
    done
    restart="deb-systemd-invoke restart"
    ;;
  1)
    systemctl --no-reload enable $units
    restart="systemctl restart"
    ;;
  [2-9]) restart="systemctl try-restart" ;;
  *) exit 0 ;;
esac

# systemd is not running while an image is being built.
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  for unit in $units; do
    $restart $unit || echo "$unit did not start. Run: journalctl -u $unit" >&2
  done
  # Only an administrator enables Typha. A running one drains its clients first, which must not hold up the upgrade.
  systemctl --no-block try-restart bulrush-typha.service || true
fi
