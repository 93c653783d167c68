/** Sorts the KVs of the `bgp` stream by kind, and validates what Typha passes through. */
import { type Cidr, maskCidr, parseCidr } from "@bulrush/ip";
import {
  type BGPConfigurationResource,
  type BGPFilterResource,
  type BGPPeerResource,
  CALICO_V3,
  formatIssue,
  type IPPool,
  type Issue,
  type NodeResource,
  type Resource,
  type Update,
  validateResource,
  type ValueOf,
} from "@bulrush/model";

/** Maps are keyed by name. Everything is sorted, so that the order of updates does not change the configuration. */
export interface Resources {
  readonly nodes: Map<string, NodeResource>;
  readonly configurations: Map<string, BGPConfigurationResource>;
  readonly peers: Map<string, BGPPeerResource>;
  readonly filters: Map<string, BGPFilterResource>;
  /** Keyed by CIDR. */
  readonly serviceAddresses: Map<string, ValueOf["ServiceAddress"]>;
  readonly unexportedPools: string[];
}

export function readResources(updates: readonly Update[]): Resources {
  const resources: Resources = {
    nodes: new Map(),
    configurations: new Map(),
    peers: new Map(),
    filters: new Map(),
    serviceAddresses: new Map(),
    unexportedPools: [],
  };
  const byKind: Record<string, Map<string, unknown>> = {
    Node: resources.nodes,
    BGPConfiguration: resources.configurations,
    BGPPeer: resources.peers,
    BGPFilter: resources.filters,
  };
  for (const { key, value } of updates.toSorted((a, b) => (a.path < b.path ? -1 : 1))) {
    if (value === undefined) continue;
    if (key.type === "Resource") byKind[key.kind]?.set(key.name, value);
    if (key.type === "ServiceAddress") resources.serviceAddresses.set(key.cidr, value as ValueOf["ServiceAddress"]);
    if (key.type === "IPPool" && (value as IPPool).disableBGPExport) resources.unexportedPools.push(key.cidr);
  }
  return resources;
}

/** Parses CIDRs and addresses, clears their host bits, and skips anything else. */
export function networksOf(texts: readonly unknown[]): Cidr[] {
  return texts.flatMap((text) => (typeof text === "string" && parseCidr(text)) || []).map(maskCidr);
}

/** Returns the errors of a spec. Until it has none, its fields may hold values of any type. */
export function errorsOf(kind: string, spec: Resource["spec"]): Issue[] {
  const issues = validateResource({ apiVersion: CALICO_V3, kind, metadata: { name: "default" }, spec: spec ?? {} });
  return issues.filter(({ severity }) => severity === "error");
}

export type Settings = NonNullable<BGPConfigurationResource["spec"]>;

const NODE_FIELDS = new Set(["logSeverityScreen", "listenPort", "communities", "prefixAdvertisements"]);
/** The default of one of these would end sessions, or open sessions or spread routes that were not meant. */
const CRITICAL_FIELDS = new Set([
  "asNumber",
  "nodeToNodeMeshEnabled",
  "nodeMeshPassword",
  "listenPort",
  "bindMode",
  "communities",
  "prefixAdvertisements",
]);

/**
 * Returns the usable fields of the BGPConfiguration `name`, with community names replaced by their values. Returns
 * undefined if a critical field is invalid.
 */
export function readSettings(resources: Resources, name: string, problems: Set<string>): Settings | undefined {
  const spec = resources.configurations.get(name)?.spec;
  if (!spec) return {};
  const report = (message: string) => problems.add(`BGPConfiguration ${name}: ${message}`);
  const fields = new Map(Object.entries(spec).filter(([, value]) => value !== null));
  const ignore = (field: string, reason: string): void => {
    if (fields.delete(field)) report(`spec.${field} ${reason}; it is ignored`);
  };
  for (const field of fields.keys()) {
    if (name !== "default" && !NODE_FIELDS.has(field)) ignore(field, 'belongs in the BGPConfiguration "default"');
    if (field.startsWith("localWorkloadPeering")) ignore(field, "is not supported");
  }
  if (!["", "Enabled", "EnabledNoEncapOnly"].includes(spec.programClusterRoutes ?? ""))
    ignore("programClusterRoutes", "cannot turn off BIRD's routes in this mode");

  for (const issue of errorsOf("BGPConfiguration", Object.fromEntries(fields))) {
    const field = issue.path[1];
    if (typeof field !== "string" || CRITICAL_FIELDS.has(field)) {
      report(`${formatIssue(issue)}; BIRD's configuration is not updated`);
      return undefined;
    }
    report(formatIssue(issue));
    // Typha has already dropped the Service ranges that cannot be read.
    if (!field.startsWith("service")) fields.delete(field);
  }
  const settings: Settings = Object.fromEntries(fields);
  const values = new Map(settings.communities?.map((community) => [community.name, community.value]));
  const prefixAdvertisements = settings.prefixAdvertisements?.map((advertisement) => ({
    ...advertisement,
    communities: (advertisement.communities ?? []).map((text) => values.get(text) ?? text),
  }));
  return { ...settings, ...(prefixAdvertisements && { prefixAdvertisements }) };
}
