/** The default failsafe ports of a standalone host, which has no control plane: SSH, DHCP and DNS. */
export const STANDALONE_FAILSAFE_PORTS = {
  inbound: "tcp:22,udp:68,udp:546",
  outbound: "udp:53,udp:67,udp:547",
} as const;

/** The ports that are failsafe in both directions by default, except on a standalone host. */
export const CONTROL_PLANE_PORTS: readonly number[] = [179, 2379, 2380, 5473, 5474, 6443, 6666, 6667];
