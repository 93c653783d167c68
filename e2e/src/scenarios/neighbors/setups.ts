/** The table of setups, from which docs/reference/neighbors.md is generated. To add a setup, add a row. */
import { POD_NETWORKS } from "../../harness/real-cluster/cni.ts";
import * as imitations from "./imitations.ts";
import * as programs from "./programs.ts";
import type { Setup } from "./setup.ts";

export const SETUPS: readonly Setup[] = [
  {
    name: "tailscale",
    title: "Tailscale",
    isReal: true,
    details:
      "Kernel mode, with subnet routes that carry the pod network, as with k3s's `--vpn-auth`. Pods and nodes reach the tailnet.",
    isQuick: true,
    values: "k3s",
    network: { ...POD_NETWORKS["flannel-like"], routesTo: () => "" },
    start: programs.tailscale,
  },
  {
    name: "podman",
    title: "Podman",
    isReal: true,
    details: "A new container on its own network reaches other hosts, and is reached at its published port.",
    packages: ["podman", "crun"],
    start: programs.podman,
  },
  {
    name: "docker",
    title: "Docker Engine",
    isReal: true,
    details:
      "A new container reaches other hosts, and is reached at its published ports. The [standalone guide's policy](../how-to/standalone-host.md) closes its other published port and its own address.",
    packages: ["docker.io"],
    hasCgroups: true,
    start: programs.docker,
  },
  {
    name: "firewalld",
    title: "firewalld",
    isReal: true,
    details:
      "The [pod CIDRs are trusted](../how-to/troubleshooting.md#the-host-firewall-drops-pod-traffic) and the overlay's port is open. Closed ports stay closed, and a reload causes no warning.",
    packages: ["firewalld"],
    start: programs.firewalld,
  },
  {
    name: "ufw",
    title: "ufw",
    isReal: true,
    details:
      "The [pod CIDRs are allowed](../how-to/troubleshooting.md#the-host-firewall-drops-pod-traffic) and the overlay's port is open. Closed ports stay closed, and a reload causes no warning.",
    packages: ["ufw"],
    start: programs.ufw,
  },
  {
    name: "keepalived",
    title: "keepalived",
    isReal: true,
    details: "A virtual address fails over between the nodes by VRRP, and serves a node port.",
    packages: ["keepalived"],
    start: programs.keepalived,
  },
  {
    name: "frr",
    title: "FRR with BFD",
    isReal: true,
    details: "The BFD sessions between the nodes never go down.",
    packages: ["frr"],
    network: POD_NETWORKS.ptp,
    start: programs.frr,
  },
  {
    name: "k3s",
    title: "Dual-stack k3s",
    isReal: false,
    details:
      "flannel's VXLAN backend, which masquerades IPv4 but not IPv6. An outside host reaches a pod's IPv6 address.",
    isQuick: true,
    values: "k3s",
    start: imitations.dualStackK3s,
  },
  ...[0, 1].map((setting) => ({
    name: `kind-${setting}`,
    title: `A nested kind cluster, with \`bridge-nf-call-iptables=${setting}\``,
    isReal: false,
    details: "A second bridge carries pods that have the same addresses as the cluster's own.",
    isQuick: setting === 1,
    start: imitations.nestedKind(setting),
  })),
  {
    name: "eks",
    title: "IPv6 EKS",
    isReal: false,
    details: "Each pod has a second veth, `v4if0`, for IPv4 egress. Its addresses repeat on every node.",
    isQuick: true,
    values: "eks",
    network: POD_NETWORKS.ptp,
    attachIpv6: imitations.attachEksPod,
    start: imitations.eks,
  },
  {
    name: "node-local-dns",
    title: "NodeLocal DNSCache",
    isReal: false,
    details: "Pods and the node reach a link-local address on the node, with `NOTRACK` rules.",
    start: imitations.nodeLocalDns,
  },
  {
    name: "sidecar",
    title: "A service mesh sidecar",
    isReal: false,
    details: "Rules in both pods redirect a connection through their proxies.",
    network: POD_NETWORKS.ptp,
    start: imitations.sidecar,
  },
  {
    name: "multicast",
    title: "Service discovery between pods on a bridge",
    isReal: false,
    details: "Multicast, broadcast and link-local IPv6 traffic.",
    isQuick: true,
    start: imitations.multicast,
  },
  {
    name: "wg-quick",
    title: "wg-quick with a default route",
    isReal: false,
    details: "Its routing rules match the whole packet mark, and its firewall rules overwrite the mark.",
    start: imitations.wgQuick,
  },
  {
    name: "fwmark",
    title: "Routing by packet mark, as for a transparent proxy",
    isReal: false,
    details: "A firewall rule sets one bit, and a routing rule matches the whole mark.",
    start: imitations.markRouting,
  },
];
