/** A reason for which a node drops packets although no policy denies them. */
interface BuiltInDropInfo {
  /** The packets, as a plural noun phrase. */
  readonly drops: string;
  /** What to do if such drops persist. Absent if they also occur on a healthy node, or the operator asked for them. */
  readonly remedy?: string;
}

const TABLE = {
  "startup-block": { drops: "new connections of pods until the agent has programmed policy" },
  "boot-guard": { drops: "new connections of a host endpoint until the agent has programmed policy" },
  "failed-rules": { drops: "packets of a policy, profile or endpoint whose rules could not be programmed" },
  "unknown-pod": { drops: "packets from or to a pod address or interface that has no endpoint" },
  "endpoint-down": { drops: "packets from or to an endpoint that is administratively down" },
  "unpublished-address": { drops: "packets between other nodes and a pod whose address they do not know yet" },
  "conntrack-invalid": { drops: "packets that conntrack considers invalid" },
  "revoked-connection": { drops: "packets of a connection that the agent has terminated" },
  "dns-overload": { drops: "DNS packets above the rate at which the agent inspects them" },
  "spoofed-source": {
    drops: "packets from a pod with a source address that is not the pod's",
    remedy:
      "If the pod routes for other addresses, list them in its annotation cni.projectcalico.org/allowedSourcePrefixes.",
  },
  "spoofed-mac": {
    drops: "frames on a pod bridge with a source MAC address that is not the sender's",
    remedy: "Do not change a pod's MAC address or bridge other devices to its interface.",
  },
  "address-claim": {
    drops: "packets, ARP and neighbor advertisements on a pod bridge that claim an address of another pod or host",
    remedy: "Remove the duplicate address, or stop the pod that announces it.",
  },
  "router-message": { drops: "router advertisements, redirects and MLD queries from a bridged pod" },
  "bridge-source": { drops: "frames from a bridged pod that do not have one of its addresses as their source" },
  "bridge-destination": { drops: "frames on a pod bridge that would leave through a port that they are not for" },
  "non-ip-frame": { drops: "frames from a new veth that are neither IP nor ARP" },
  "reserved-mac": { drops: "packets from a veth to a MAC address that bridges do not forward" },
  "loopback-destination": { drops: "packets from a pod to the node's loopback addresses" },
  "arp-self-reply": { drops: "proxy ARP replies to a pod for its own address" },
  "outside-source": {
    drops: "packets with a pod's source address that arrive outside the tunnel",
    remedy: "If the sender is a trusted router or host, add the source to ExternalNodesCIDRList.",
  },
  "tunnel-not-peer": {
    drops: "tunnel packets that are not from a peer of the tunnel, or arrive through DNAT",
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

/** Every built-in drop. */
export const BUILT_IN_DROPS: Readonly<Record<DropName, BuiltInDropInfo>> = TABLE;
