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
import type { Choice, Versions } from "./versions.ts";

/** Maps are keyed by name. Everything is sorted, so that the order of updates does not change the configuration. */
export interface Resources {
  readonly nodes: Map<string, NodeResource>;
  readonly configurations: Map<string, BGPConfigurationResource>;
  readonly peers: Map<string, BGPPeerResource>;
  readonly filters: Map<string, BGPFilterResource>;
  /** Keyed by CIDR. */
  readonly serviceAddresses: Map<string, ValueOf["ServiceAddress"]>;
  readonly pools: string[];
  readonly unexportedPools: string[];
}

export function readResources(updates: readonly Update[]): Resources {
  const resources: Resources = {
    nodes: new Map(),
    configurations: new Map(),
    peers: new Map(),
    filters: new Map(),
    serviceAddresses: new Map(),
    pools: [],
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
    if (key.type === "IPPool")
      resources[(value as IPPool).disableBGPExport ? "unexportedPools" : "pools"].push(key.cidr);
  }
  return resources;
}

/** Parses CIDRs and addresses, clears their host bits, and skips anything else. */
export function networksOf(texts: readonly unknown[]): Cidr[] {
  return texts.flatMap((text) => (typeof text === "string" && parseCidr(text)) || []).map(maskCidr);
}

/** Returns the errors of a spec. Until it has none, its fields may hold values of any type. */
function errorsOf(kind: string, spec: Resource["spec"]): Issue[] {
  const issues = validateResource({ apiVersion: CALICO_V3, kind, metadata: { name: "default" }, spec: spec ?? {} });
  return issues.filter(({ severity }) => severity === "error");
}

/** Describes the first error of a spec, or returns undefined if it is valid. */
export function firstError(kind: string, spec: Resource["spec"]): string | undefined {
  return errorsOf(kind, spec).map(formatIssue)[0];
}

/** TCP MD5 keys have at most 80 bytes, and BIRD 2.0 cannot escape a quote. */
const PASSWORD = /^(?:(?!["\\])[ -~]){1,80}$/;

export type PasswordLookup = (secret: string, key: string) => string | undefined;

/** Returns the password that a valid reference names. Without a reference, there is no password and no fault. */
export function readPassword(
  reference: Settings["nodeMeshPassword"],
  lookup: PasswordLookup,
  versions: Versions,
): Choice<string | undefined> {
  if (!reference) return { value: undefined };
  const { name = "", key = "" } = reference.secretKeyRef ?? {};
  return versions.choose(`Key ${key} of Secret ${name}`, lookup(name, key), (password) => {
    if (password === undefined) return "cannot be read";
    if (PASSWORD.test(password)) return undefined;
    return "must have 1 to 80 printable ASCII characters, and no double quote, backslash or newline";
  });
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
 * Returns the last working version of the BGPConfiguration `name`, with community names replaced by their values.
 * Without one, it returns the valid fields, or undefined if a critical field is invalid.
 *
 * @param faultOf Checks what valid settings refer to.
 */
export function readSettings(
  resources: Resources,
  name: string,
  versions: Versions,
  faultOf: (settings: Settings) => string | undefined,
): Settings | undefined {
  const subject = `BGPConfiguration ${name}`;
  const spec = resources.configurations.get(name)?.spec ?? {};
  const fields = new Map(Object.entries(spec).filter(([, value]) => value !== null));
  const ignore = (field: string, reason: string): void => {
    if (fields.delete(field)) versions.problems.add(`${subject}: spec.${field} ${reason}; it is ignored`);
  };
  for (const field of fields.keys()) {
    if (name !== "default" && !NODE_FIELDS.has(field)) ignore(field, 'belongs in the BGPConfiguration "default"');
    if (field.startsWith("localWorkloadPeering")) ignore(field, "is not supported");
  }
  if (!["", "Enabled", "EnabledNoEncapOnly"].includes(spec.programClusterRoutes ?? ""))
    ignore("programClusterRoutes", "cannot turn off BIRD's routes in this mode");

  const current: Settings = Object.fromEntries(fields);
  const { value, fault } = versions.choose(
    subject,
    current,
    (each) => firstError("BGPConfiguration", each) ?? faultOf(each),
  );
  if (fault !== undefined) {
    versions.problems.add(fault);
    for (const field of errorsOf("BGPConfiguration", current).map(({ path }) => path[1])) {
      if (typeof field !== "string" || CRITICAL_FIELDS.has(field)) return undefined;
      // Typha has already dropped the Service ranges that cannot be read.
      if (!field.startsWith("service")) fields.delete(field);
    }
  }
  const settings: Settings = value ?? Object.fromEntries(fields);
  const values = new Map(settings.communities?.map((community) => [community.name, community.value]));
  const prefixAdvertisements = settings.prefixAdvertisements?.map((advertisement) => ({
    ...advertisement,
    communities: (advertisement.communities ?? []).map((text) => values.get(text) ?? text),
  }));
  return { ...settings, ...(prefixAdvertisements && { prefixAdvertisements }) };
}
