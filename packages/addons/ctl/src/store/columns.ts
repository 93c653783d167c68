import { isObject, type Resource } from "@bulrush/model";

/** The columns of a table of resources, in order: the dotted path of the field that each shows, by title. */
type Columns = Readonly<Record<string, string>>;

const POLICY: Columns = { TIER: "spec.tier", ORDER: "spec.order", TYPES: "spec.types", SELECTOR: "spec.selector" };

const COLUMNS: Readonly<Record<string, Columns>> = {
  NetworkPolicy: POLICY,
  GlobalNetworkPolicy: POLICY,
  StagedNetworkPolicy: { ...POLICY, ACTION: "spec.stagedAction" },
  StagedGlobalNetworkPolicy: { ...POLICY, ACTION: "spec.stagedAction" },
  Tier: { ORDER: "spec.order", DEFAULT: "spec.defaultAction" },
  NetworkSet: { NETS: "spec.nets", DOMAINS: "spec.allowedEgressDomains" },
  GlobalNetworkSet: { NETS: "spec.nets", DOMAINS: "spec.allowedEgressDomains" },
  HostEndpoint: { NODE: "spec.node", INTERFACE: "spec.interfaceName", IPS: "spec.expectedIPs" },
  WorkloadEndpoint: { NODE: "spec.node", INTERFACE: "spec.interfaceName", NETWORKS: "spec.ipNetworks" },
  IPPool: {
    CIDR: "spec.cidr",
    IPIP: "spec.ipipMode",
    VXLAN: "spec.vxlanMode",
    NAT: "spec.natOutgoing",
    SELECTOR: "spec.nodeSelector",
  },
  BGPPeer: { PEER: "spec.peerIP", NODE: "spec.node", ASN: "spec.asNumber" },
  BGPConfiguration: { ASN: "spec.asNumber", MESH: "spec.nodeToNodeMeshEnabled" },
  ClusterInformation: { READY: "spec.datastoreReady", VERSION: "spec.calicoVersion", TYPE: "spec.clusterType" },
  IPAMBlock: { CIDR: "spec.cidr", AFFINITY: "spec.affinity" },
  BlockAffinity: { CIDR: "spec.cidr", NODE: "spec.node", STATE: "spec.state" },
  CalicoNodeStatus: { NODE: "spec.node", UPDATED: "status.lastUpdated" },
  Node: { IPV4: "spec.bgp.ipv4Address", IPV6: "spec.bgp.ipv6Address", ASN: "spec.bgp.asNumber" },
  Pod: { NODE: "spec.nodeName", IP: "status.podIP", PHASE: "status.phase" },
  EndpointSlice: { ADDRESSTYPE: "addressType" },
  Service: { TYPE: "spec.type", "CLUSTER-IP": "spec.clusterIP" },
};

/** Returns the table columns of a kind, other than namespace and name. */
export function columnsOf({ apiVersion, kind }: Resource): Columns {
  if (apiVersion === "networking.k8s.io/v1") return { TYPES: "spec.policyTypes", "POD-SELECTOR": "spec.podSelector" };
  return COLUMNS[kind] ?? {};
}

/** Formats a table cell, joining lists with commas. Missing values become "". */
export function cellText(resource: Resource, path: string): string {
  let value: unknown = resource;
  for (const step of path.split(".")) value = isObject(value) ? value[step] : undefined;
  if (value === undefined || value === null) return "";
  if (Array.isArray(value)) return value.map(String).join(",");
  return typeof value === "object" ? JSON.stringify(value) : String(value as string | number | boolean);
}
