/** An IPv4 and an IPv6 address or CIDR, in that order. Test cluster addresses are unreachable from the host machine. */
export type DualStack = readonly [string, string];

export const POD_CIDRS: DualStack = ["10.244.0.0/16", "fd00:244::/56"];
export const SERVICE_CIDRS: DualStack = ["10.96.0.0/16", "fd00:96::/112"];
/** The ClusterIP of the Service `kube-system/kube-dns`. */
export const CLUSTER_DNS = "10.96.0.10";

/** Returns the addresses of the host with this number on the network that connects the nodes. */
export function hostAddresses(host: number): DualStack {
  return [`192.168.77.${host}`, `fd00:77::${host}`];
}

/** Returns the ranges from which the CNI plugin of the host with this number takes addresses, if it has no pod CIDRs. */
export function pluginRanges(host: number): DualStack {
  return [`10.244.${host}.0/24`, `fd00:244:0:${host}::/64`];
}

/** The control plane is not a node, so it also acts as a client and a server outside the cluster. */
export const CONTROL_PLANE: DualStack = hostAddresses(1);

/** Returns shell commands that assign host addresses to a device and bring it up. */
export function configureDeviceScript(device: string, [ipv4, ipv6]: DualStack): string {
  return `ip address add ${ipv4}/24 dev ${device}; ip address add ${ipv6}/64 dev ${device} nodad; ip link set ${device} up`;
}
