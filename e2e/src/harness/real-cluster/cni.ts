/** Pod networks that the harness can set up as the cluster's existing network, from Debian's CNI plugins. */
import { type DualStack, POD_CIDRS } from "./addresses.ts";

export const CNI_NETWORKS = ["ptp", "bridge", "flannel-like"] as const;
export type CniNetwork = (typeof CNI_NETWORKS)[number];

/** A node as its pod network sees it. Both lists have IPv4 first. */
export interface Member {
  readonly addresses: DualStack;
  readonly podCidrs: readonly string[];
}

/** The pod network's configuration. Its scripts are Bash, and their effects do not survive a reboot. */
export interface PodNetwork {
  /** Returns a node's CNI configuration list. */
  configuration(node: Member): object;
  /** Returns the commands that create a node's devices and firewall rules. They run once per boot. */
  setUp(node: Member): string;
  /** Returns the idempotent commands with which another node reaches the pods of `peer`. */
  routesTo(peer: Member): string;
  /** Whether hosts outside the cluster can use `routesTo()` too. */
  readonly routable: boolean;
}

const PORTMAP = { type: "portmap", capabilities: { portMappings: true } };

function hostLocal({ podCidrs }: Member, routes: readonly string[]): object {
  return { type: "host-local", ranges: podCidrs.map((subnet) => [{ subnet }]), routes: routes.map((dst) => ({ dst })) };
}

/** Static routes between the nodes, as in kind. */
function routed(plugin: object): PodNetwork {
  return {
    configuration: (node) => ({
      cniVersion: "0.4.0",
      name: "lab",
      plugins: [{ ...plugin, ipam: hostLocal(node, ["0.0.0.0/0", "::/0"]) }, PORTMAP],
    }),
    setUp: () => "",
    routesTo: ({ addresses, podCidrs }) =>
      podCidrs.map((cidr, family) => `ip route replace ${cidr} via ${addresses[family]}`).join("\n"),
    routable: true,
  };
}

/** 1500 bytes, minus VXLAN over IPv6. */
const VXLAN_MTU = 1430;

/** Describes a node's VXLAN device for each IP family. As in flannel, it has the first address of the pod CIDR. */
function tunnels({ addresses, podCidrs }: Member) {
  return podCidrs.map((podCidr, family) => ({
    podCidr,
    clusterCidr: POD_CIDRS[family],
    nodeAddress: addresses[family],
    address: podCidr.split("/")[0],
    mac: `02:00:00:0${family}:84:${addresses[0].split(".")[3]}`,
    ...(family === 0
      ? { device: "flannel.1", iptables: "iptables", multicast: "224.0.0.0/4" }
      : { device: "flannel-v6.1", iptables: "ip6tables", multicast: "ff00::/8" }),
  }));
}

/** The network that flannel's VXLAN backend and CNI plugin configure, with `--ip-masq` and IPv6 enabled. */
const FLANNEL_LIKE: PodNetwork = {
  configuration: (node) => ({
    cniVersion: "0.3.1",
    name: "cbr0",
    plugins: [
      { type: "bridge", isDefaultGateway: true, hairpinMode: true, mtu: VXLAN_MTU, ipam: hostLocal(node, POD_CIDRS) },
      PORTMAP,
    ],
  }),
  setUp: (node) =>
    tunnels(node)
      .map(
        ({ device, mac, address, nodeAddress, podCidr, clusterCidr, iptables, multicast }) => `
        ip link add ${device} address ${mac} mtu ${VXLAN_MTU} up type vxlan id 1 dstport 8472 local ${nodeAddress} dev eth0 nolearning
        ip address add ${address} dev ${device}
        ${iptables}-restore --noflush <<<'*nat
:FLANNEL-POSTRTG -
-A POSTROUTING -j FLANNEL-POSTRTG
-A FLANNEL-POSTRTG -m mark --mark 0x4000/0x4000 -j RETURN
-A FLANNEL-POSTRTG -s ${podCidr} -d ${clusterCidr} -j RETURN
-A FLANNEL-POSTRTG -d ${podCidr} -j RETURN
-A FLANNEL-POSTRTG -s ${clusterCidr} ! -d ${multicast} -j MASQUERADE --random-fully
-A FLANNEL-POSTRTG ! -s ${clusterCidr} -d ${clusterCidr} -j MASQUERADE --random-fully
COMMIT
*filter
:FLANNEL-FWD -
-A FORWARD -j FLANNEL-FWD
-A FLANNEL-FWD -s ${clusterCidr} -j ACCEPT
-A FLANNEL-FWD -d ${clusterCidr} -j ACCEPT
COMMIT'`,
      )
      .join("\n"),
  routesTo: (peer) =>
    tunnels(peer)
      .map(
        ({ device, mac, address, nodeAddress, podCidr }) => `
        ip neighbor replace ${address} lladdr ${mac} dev ${device} nud permanent
        bridge fdb replace ${mac} dev ${device} dst ${nodeAddress} self permanent
        ip route replace ${podCidr} via ${address} dev ${device} onlink`,
      )
      .join("\n"),
  routable: false,
};

export const POD_NETWORKS: Readonly<Record<CniNetwork, PodNetwork>> = {
  ptp: routed({ type: "ptp" }),
  bridge: routed({ type: "bridge", isGateway: true, hairpinMode: true }),
  "flannel-like": FLANNEL_LIKE,
};
