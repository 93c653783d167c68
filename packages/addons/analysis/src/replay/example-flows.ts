/** Builds flows that were never recorded, so that a replay can judge the traffic of future or unreadable peers. */
import type { Direction, StringMap } from "@bulrush/model";
import type { FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import { CLUSTER_DNS } from "../peers/cluster-dns.ts";

/** Addresses that are reserved for documentation, which no real rule names. */
const EXAMPLE_POD_ADDRESS = { 4: "192.0.2.254", 6: "2001:db8:ffff::fe" } as const;

/** Returns a pod with the conventional DNS ports, whose address is unknown. */
export function exampleDnsServer(namespace: string, labels: StringMap): FlowPeer {
  return { kind: "hidden", name: "", address: "", namespace, labels, ports: [...CLUSTER_DNS.ports] };
}

/** Returns one answered connection as the node of `pod` would record it. The pod gets an address of the peer's family. */
export function exampleFlow(
  direction: Direction,
  pod: FlowPeer,
  peer: FlowPeer,
  traffic: { readonly protocol: string; readonly port?: number | undefined },
): RecordedFlow {
  const ipVersion = peer.address.includes(":") ? 6 : 4;
  const local = { ...pod, address: EXAMPLE_POD_ADDRESS[ipVersion] };
  const ends = direction === "egress" ? { source: local, destination: peer } : { source: peer, destination: local };
  return {
    ...ends,
    direction,
    ipVersion,
    protocol: traffic.protocol,
    port: traffic.port ?? 0,
    node: pod.node ?? "",
    decision: { verdict: "allow", tier: "", policy: "", rule: null, by: "" },
    count: 1,
    answered: 1,
    firstMs: 0,
    lastMs: 0,
  };
}
