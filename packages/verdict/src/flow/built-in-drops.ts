/** A reason for which a node drops packets although no policy denies them. */
interface BuiltInDropInfo {
  /** The packets, as a plural noun phrase. */
  readonly drops: string;
  /** The remedy if such drops persist. Absent if they also occur on a healthy node, or the operator asked for them. */
  readonly remedy?: string;
  /** Set if the flow record leaves the packets out, because they show no failed connection or predate the record. */
  readonly isUnrecorded?: true;
}

const TABLE = {
  "startup-block": { drops: "new connections of pods until the agent has programmed policy", isUnrecorded: true },
  "boot-guard": {
    drops: "new connections of a host endpoint until the agent has programmed policy",
    isUnrecorded: true,
  },
  "failed-rules": { drops: "packets of a policy, profile or endpoint whose rules could not be programmed" },
  "unknown-pod": { drops: "packets from or to a pod address or interface that has no endpoint" },
  "endpoint-down": { drops: "packets from or to an endpoint that is administratively down" },
  "unpublished-address": { drops: "packets between other nodes and a pod whose address they do not know yet" },
  "hold-overflow": { drops: "packets of a starting pod beyond those that the agent holds", isUnrecorded: true },
  "queue-flushed": {
    drops: "held packets and DNS packets that were waiting when a program removed a netfilter hook or their interface",
    isUnrecorded: true,
  },
  "queue-overflow": { drops: "held packets and DNS packets that do not fit in the kernel's queue", isUnrecorded: true },
  "conntrack-invalid": { drops: "packets that conntrack considers invalid" },
  "revoked-connection": { drops: "packets of an open connection that policy no longer allows", isUnrecorded: true },
  "dns-overload": { drops: "DNS packets above the rate at which the agent inspects them" },
  "spoofed-source": {
    drops: "packets from a pod with a source address that is not the pod's",
    remedy:
      "Masquerade in the pod, or set WorkloadSourceSpoofing to Any and list the sources in the pod annotation cni.projectcalico.org/allowedSourcePrefixes.",
  },
  "foreign-flow": {
    drops: "packets of a pod whose addresses and ports belong to a connection on a network without pods",
    remedy: "Give that network other addresses than the pods, or stop the sender that forges them.",
  },
  "spoofed-mac": {
    drops: "frames on a pod bridge with a source MAC address that is not the sender's",
    remedy: "Do not change a pod's MAC address or bridge other devices to its interface.",
  },
  "address-claim": {
    drops: "packets, ARP and neighbor advertisements on a pod bridge that claim an address of another pod or host",
    remedy: "Remove the duplicate address, or stop the pod that announces it.",
  },
  "router-message": { drops: "router advertisements, redirects and MLD queries from or to a bridged pod" },
  "bridge-source": {
    drops: "frames from a bridged pod that do not have one of its addresses as their source",
    remedy:
      "If the pod routes for other addresses, route them to the pod on its node, or masquerade them in the pod. The annotation allowedSourcePrefixes has no effect on a bridge.",
  },
  "bridge-link-local": {
    drops:
      "link-local packets from a bridged pod whose egress a policy selects, or whose address is not that of its MAC address",
    isUnrecorded: true,
  },
  "bridge-destination": {
    drops: "copies of frames to bridge ports that they are not for, and of multicast that a policy keeps from a pod",
    isUnrecorded: true,
  },
  "non-ip-frame": { drops: "frames from a new veth that are neither IP nor ARP", isUnrecorded: true },
  "reserved-mac": { drops: "packets from a veth to a MAC address that bridges do not forward" },
  "loopback-destination": { drops: "packets from a pod to the node's loopback addresses" },
  "arp-self-reply": { drops: "proxy ARP replies to a pod for its own address", isUnrecorded: true },
  "outside-source": {
    drops: "packets with a pod's source address that arrive outside the tunnel",
    remedy: "Masquerade the traffic on the sending node, or add its source addresses to ExternalNodesCIDRList.",
  },
  "tunnel-not-peer": {
    drops:
      "tunnel packets that are not from a peer, arrive through DNAT, or carry a cluster address from an outside host",
    remedy: "If the sender is a trusted host, add its address to ExternalNodesCIDRList.",
  },
  "tunnel-from-workload": {
    drops: "tunnel packets from a pod to its node",
    remedy: "If the pod is trusted, set AllowVXLANPacketsFromWorkloads or AllowIPIPPacketsFromWorkloads.",
  },
  "tunnel-transit": {
    drops: "tunnel packets of pods and other hosts on their way to a node",
    remedy: "Use another port, or add a trusted host's address to ExternalNodesCIDRList.",
  },
  "routing-protocol": {
    drops: "BGP and BFD packets that leave the pod network",
    remedy: "Run the BGP speaker with hostNetwork.",
  },
  "service-loop": { drops: "packets to a Service CIDR that no Service translates" },
  "workload-to-host": { drops: "packets from a pod to its node, if DefaultEndpointToHostAction is DROP" },
  "packet-rate-limit": { drops: "packets above a pod's packet rate limit" },
  "connection-limit": { drops: "connections above a pod's connection limit" },
} as const;

/** The name of a built-in drop, as it appears in metrics, flows and `status`. */
export type DropName = keyof typeof TABLE;

/** The built-in drops that only guard policy. See policy-guards.ts. */
export const POLICY_GUARDS = [
  "unknown-pod",
  "spoofed-source",
  "foreign-flow",
  "spoofed-mac",
  "address-claim",
  "router-message",
  "bridge-source",
  "bridge-link-local",
  "bridge-destination",
  "non-ip-frame",
  "reserved-mac",
  "outside-source",
  "tunnel-not-peer",
  "tunnel-from-workload",
  "tunnel-transit",
] as const;

export type GuardName = (typeof POLICY_GUARDS)[number];

/** Every built-in drop. */
export const BUILT_IN_DROPS: Readonly<Record<DropName, BuiltInDropInfo>> = TABLE;
