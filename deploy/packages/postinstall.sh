#!/bin/sh
# dpkg passes an action. rpm passes the number of installed versions, which is 2 during an upgrade.
set -e
units="bulrush-agent.service bulrush-manager.service"

# Up to 0.3.0, a host on Typha or etcd had the failsafe ports of a Kubernetes node. A host that serves one of them may
# depend on that, as the members of the fleet's own etcd do, so it keeps them until its operator has written rules.
settings=/etc/bulrush/agent.env
state=/var/lib/bulrush
node_ports="179 2379 2380 5473 5474 6443 6666 6667"

serves_node_port() {
  # A server that is restarting has no socket, and a Typha on loopback still needs its etcd.
  for unit in bulrush-typha.service etcd.service; do
    if systemctl --quiet is-enabled $unit 2>/dev/null; then return 0; fi
  done
  # The kernel prints addresses and ports in hexadecimal, and the state LISTEN as 0A.
  # The second pattern leaves out 127.0.0.0/8, also as a mapped address, and ::1.
  listeners=$(grep -hs ' 0A ' /proc/net/tcp /proc/net/tcp6 | grep -Ev ': (0{16}FFFF0{4})?.{6}7F:|: 0{25}10{6}:') || true
  for port in $node_ports; do
    if echo "$listeners" | grep -q "$(printf ':%04X ' $port)"; then return 0; fi
  done
  return 1
}

# Usage: keep_list SETTING CHAIN OTHER_PORTS
keep_list() {
  # The boot guard has the ports that the previous agent kept open.
  sed -n "/chain $2 /,/^[[:space:]]*}/p" $state/boot-guard.nft | grep -qw 6667 || return 0
  # A list that the operator has set stays as it is, also in a FelixConfiguration, which this file would override.
  if grep -qis "\"$1\"\|^FELIX_$1=." $state/settings.json $settings; then return 0; fi
  variable=FELIX_$(echo "$1" | tr '[:lower:]' '[:upper:]')
  printf '\n# Added by an upgrade. Remove it once policy allows the ports that this host needs.\n%s=%s%s\n' \
    "$variable" "$3" "$(printf ',tcp:%s' $node_ports)" >>$settings
  echo "Kept the previous failsafe ports in $settings, as $variable. Run: bulrushctl status" >&2
}

is_node() {
  grep -Eqis '^(FELIX_)?DATASTORE_?TYPE=.?kubernetes|^FELIX_TYPHAK8SSERVICENAME=.|^FELIX_STANDALONE=.?(f|n|0)' $settings ||
    { grep -qs '^KUBECONFIG=.' $settings && ! grep -Eqs '^(DATASTORE_TYPE|BULRUSH_DATASTORE_DIR|ETCD_ENDPOINTS)=.' $settings; }
}

if [ -e $state/boot-guard.nft ] && ! is_node && serves_node_port; then
  keep_list FailsafeInboundHostPorts input tcp:22,udp:68
  keep_list FailsafeOutboundHostPorts output udp:53,udp:67
fi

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
