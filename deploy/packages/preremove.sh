#!/bin/sh
# Removes the agent's rules and saved state when the package is removed. An upgrade keeps both.
set -e
units="bulrush-agent.service bulrush-manager.service"

case "$1" in remove | 0) ;; *) exit 0 ;; esac

# Without systemd, this is a chroot or a container, and the kernel's rules belong to another system.
if [ -d /run/systemd/system ]; then
  systemctl stop $units bulrush-typha.service
  # systemd-run reads the settings as the service does. A failure keeps the package, so that the removal can be repeated.
  systemd-run --quiet --collect --unit=bulrush-agent-cleanup --service-type=oneshot \
    --property=EnvironmentFile=-/etc/bulrush/agent.env /usr/bin/bulrush-agent cleanup || {
    echo "Failed to remove the agent's rules. Run: journalctl -u bulrush-agent-cleanup" >&2
    exit 1
  }
fi
if [ "$1" = 0 ]; then systemctl --no-reload disable $units bulrush-typha.service; fi
