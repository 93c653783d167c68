#!/bin/sh
set -e

if [ "$1" = purge ]; then deb-systemd-helper purge bulrush-agent.service bulrush-manager.service; fi
# systemd keeps the state of a dynamic user in /var/lib/private, behind a link.
case "$1" in
  purge | 0)
    rm -rf /var/lib/bulrush /var/lib/bulrush-manager /var/lib/private/bulrush-manager
    rm -rf /var/lib/bulrush-typha /var/lib/private/bulrush-typha
    # An administrator has made this link, so deb-systemd-helper does not know it.
    rm -f /etc/systemd/system/multi-user.target.wants/bulrush-typha.service
    ;;
esac
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
