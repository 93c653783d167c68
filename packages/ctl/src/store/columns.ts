import { isObject, type Resource } from "@bulrush/model";

/** A column of a table of resources. */
export interface Column {
  readonly title: string;
  /** The dotted path of the field that the column shows. */
  readonly path: string;
}

const spec = (title: string, path: string): Column => ({ title, path: `spec.${path}` });
const status = (title: string, path: string): Column => ({ title, path: `status.${path}` });

const POLICY: readonly Column[] = [
  spec("TIER", "tier"),
  spec("ORDER", "order"),
  spec("TYPES", "types"),
  spec("SELECTOR", "selector"),
];

const COLUMNS: Readonly<Record<string, readonly Column[]>> = {
  NetworkPolicy: POLICY,
  GlobalNetworkPolicy: POLICY,
  StagedNetworkPolicy: [...POLICY, spec("ACTION", "stagedAction")],
  StagedGlobalNetworkPolicy: [...POLICY, spec("ACTION", "stagedAction")],
  Tier: [spec("ORDER", "order"), spec("DEFAULT", "defaultAction")],
  NetworkSet: [spec("NETS", "nets"), spec("DOMAINS", "allowedEgressDomains")],
  GlobalNetworkSet: [spec("NETS", "nets"), spec("DOMAINS", "allowedEgressDomains")],
  HostEndpoint: [spec("NODE", "node"), spec("INTERFACE", "interfaceName"), spec("IPS", "expectedIPs")],
  WorkloadEndpoint: [spec("NODE", "node"), spec("INTERFACE", "interfaceName"), spec("NETWORKS", "ipNetworks")],
  IPPool: [
    spec("CIDR", "cidr"),
    spec("IPIP", "ipipMode"),
    spec("VXLAN", "vxlanMode"),
    spec("NAT", "natOutgoing"),
    spec("SELECTOR", "nodeSelector"),
  ],
  BGPPeer: [spec("PEER", "peerIP"), spec("NODE", "node"), spec("ASN", "asNumber")],
  BGPConfiguration: [spec("ASN", "asNumber"), spec("MESH", "nodeToNodeMeshEnabled")],
  ClusterInformation: [spec("READY", "datastoreReady"), spec("VERSION", "calicoVersion"), spec("TYPE", "clusterType")],
  IPAMBlock: [spec("CIDR", "cidr"), spec("AFFINITY", "affinity")],
  BlockAffinity: [spec("CIDR", "cidr"), spec("NODE", "node"), spec("STATE", "state")],
  CalicoNodeStatus: [spec("NODE", "node"), status("UPDATED", "lastUpdated")],
  Node: [spec("IPV4", "bgp.ipv4Address"), spec("IPV6", "bgp.ipv6Address"), spec("ASN", "bgp.asNumber")],
  Pod: [spec("NODE", "nodeName"), status("IP", "podIP"), status("PHASE", "phase")],
  EndpointSlice: [{ title: "ADDRESSTYPE", path: "addressType" }],
  Service: [spec("TYPE", "type"), spec("CLUSTER-IP", "clusterIP")],
};

/** Returns the table columns of a kind, other than namespace and name. */
export function columnsOf({ apiVersion, kind }: Resource): readonly Column[] {
  if (apiVersion === "networking.k8s.io/v1") return [spec("TYPES", "policyTypes"), spec("POD-SELECTOR", "podSelector")];
  return COLUMNS[kind] ?? [];
}

/**
 * Formats a table cell, joining lists with commas and truncating to `MAX_CELL` characters. Missing values become "".
 */
export function cellText(resource: Resource, { path }: Column): string {
  let value: unknown = resource;
  for (const step of path.split(".")) value = isObject(value) ? value[step] : undefined;
  if (value === undefined || value === null) return "";
  const text = Array.isArray(value)
    ? value.map(String).join(",")
    : typeof value === "object"
      ? JSON.stringify(value)
      : String(value as string | number | boolean);
  return text.length > MAX_CELL ? `${text.slice(0, MAX_CELL - 3)}...` : text;
}

const MAX_CELL = 60;
