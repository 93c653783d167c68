import type { Writable } from "@bulrush/base";
import {
  canonicalDomain,
  type EndpointPort,
  type EndpointPortSpec,
  type HostEndpoint,
  type HostEndpointSpec,
  NAMESPACE_LABEL,
  NAMESPACE_LABEL_PREFIX,
  NAMESPACE_PROFILE_PREFIX,
  type NetworkSet,
  type NetworkSetSpec,
  ORCHESTRATOR_LABEL,
  parseProtocol,
  type ResourceMetadata,
  type ResourceOf,
  SERVICE_ACCOUNT_LABEL,
  SERVICE_ACCOUNT_LABEL_PREFIX,
  type StringMap,
  uidHash,
  MIRROR_ANNOTATION,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
  type WorkloadEndpoint,
  type WorkloadEndpointKey,
  type WorkloadEndpointResource,
  type WorkloadEndpointSpec,
} from "@bulrush/model";
import { parseDscp } from "@bulrush/config";
import { normalizeAddress, normalizeCidr } from "../item/addresses.ts";
import { clampQosControls } from "../kubernetes/qos.ts";
import { parseWorkloadName } from "../kubernetes/workload-name.ts";
import type { Converter, KeyValue } from "./converter.ts";
import { ValueInterner } from "./value-interner.ts";
import { sortedMap } from "./sorted-map.ts";

const NONE: readonly string[] = [];
const NO_LABELS: StringMap = {};

const isIPv6 = (text: string): boolean => text.includes(":");
const isIPv4 = (text: string): boolean => !isIPv6(text);
/** Drops a list's spare capacity, which is 128 bytes after `filter`. */
const compact = (list: string[]): readonly string[] => (list.length === 0 ? NONE : list.slice());

/**
 * Creates a workload endpoint converter that interns labels and lists. An endpoint without addresses produces no key,
 * unless it belongs to a pod that is starting: that pod's node needs its labels before the kubelet reports an address.
 */
export function workloadEndpointConverter(): Converter<WorkloadEndpointResource> {
  const interner = new ValueInterner();
  /** Replicas share their object of labels. */
  const templates = new WeakMap<StringMap, Template>();
  return (resource, item) => {
    const { metadata, spec } = resource;
    const pod = item.subject?.kind === "Pod" ? item.subject.name : undefined;
    const name =
      pod && spec?.node
        ? { node: spec.node, orchestrator: "k8s", workload: pod, endpoint: "eth0" }
        : parseWorkloadName(item.name);
    if (!name?.endpoint)
      throw new RangeError("A WorkloadEndpoint name must have the form node-orchestrator-workload-endpoint");
    const isStarting = metadata.annotations?.[UNCONFIRMED_ADDRESSES_ANNOTATION] !== undefined;
    if (spec === undefined || !(spec.ipNetworks?.length || isStarting)) return [];
    const key: WorkloadEndpointKey = {
      type: "WorkloadEndpoint",
      hostname: interner.text(name.node),
      orchestrator: interner.text(name.orchestrator),
      // join() copies its inputs into one flat string. A template literal would keep the input strings in memory.
      workload: [item.namespace, name.workload].join("/"),
      endpoint: interner.text(name.endpoint),
    };
    const labels = metadata.labels ?? NO_LABELS;
    let template = templates.get(labels);
    if (template === undefined || !sharesTemplateParts(template.spec, spec)) {
      template = { spec, parts: templatePartsOf(metadata, spec, interner) };
      if (pod) templates.set(labels, template);
    }
    const value = workloadEndpointOf(metadata, spec, template.parts, interner);
    // An endpoint that is stored as such has a UID of its own, which the container runtime does not know.
    if (pod && metadata.uid) value.uid_hash = uidHash(metadata.uid);
    return [{ key, value }];
  };
}

/** The interned parts of an endpoint. */
type TemplateParts = Required<Pick<WorkloadEndpoint, "profile_ids" | "labels" | "ports">>;

interface Template {
  readonly spec: WorkloadEndpointSpec;
  readonly parts: TemplateParts;
}

function templatePartsOf(
  metadata: ResourceMetadata,
  spec: WorkloadEndpointSpec,
  interner: ValueInterner,
): TemplateParts {
  return {
    profile_ids: interner.plain(spec.profiles ?? NONE),
    labels: interner.map(workloadLabels(metadata.labels ?? NO_LABELS, spec.serviceAccountName ?? "")),
    ports: interner.plain(namedPorts(spec.ports ?? [])),
  };
}

/** Returns whether two specs share the objects that {@link templatePartsOf} reads, as those of replicas do. */
function sharesTemplateParts(a: WorkloadEndpointSpec, b: WorkloadEndpointSpec): boolean {
  return a.profiles === b.profiles && a.ports === b.ports && a.serviceAccountName === b.serviceAccountName;
}

function workloadEndpointOf(
  metadata: ResourceMetadata,
  spec: WorkloadEndpointSpec,
  { profile_ids, labels, ports }: TemplateParts,
  interner: ValueInterner,
): Writable<WorkloadEndpoint> {
  const networks = (spec.ipNetworks ?? NONE).map(normalizeCidr);
  const endpoint: Writable<WorkloadEndpoint> = {
    state: "active",
    name: spec.interfaceName ?? "",
    profile_ids,
    ipv4_nets: compact(networks.filter(isIPv4)),
    ipv6_nets: compact(networks.filter(isIPv6)),
    labels,
  };
  if (spec.mac) endpoint.mac = spec.mac;
  if (spec.ipv4Gateway) endpoint.ipv4_gateway = normalizeAddress(spec.ipv4Gateway);
  if (spec.ipv6Gateway) endpoint.ipv6_gateway = normalizeAddress(spec.ipv6Gateway);
  if (ports.length > 0) endpoint.ports = ports;
  if (typeof metadata.generateName === "string") endpoint.generate_name = interner.text(metadata.generateName);
  if (spec.allowSpoofedSourcePrefixes?.length)
    endpoint.allow_spoofed_source_ips = spec.allowSpoofedSourcePrefixes.map(normalizeCidr);
  const annotations = metadata.annotations && usedAnnotations(metadata.annotations);
  if (annotations?.size) endpoint.annotations = annotations;
  const controls = spec.qosControls && clampQosControls(spec.qosControls);
  if (controls) endpoint.qosControls = controls;
  return endpoint;
}

/** Returns the annotations that agents read, so that a write to any other sends nothing. */
function usedAnnotations(annotations: StringMap): ReadonlyMap<string, string> {
  const used = new Map<string, string>();
  for (const key of [UNCONFIRMED_ADDRESSES_ANNOTATION, MIRROR_ANNOTATION]) {
    const value = annotations[key];
    if (typeof value === "string") used.set(key, value);
  }
  return used;
}

const IDENTITY_LABELS: ReadonlySet<string> = new Set([NAMESPACE_LABEL, ORCHESTRATOR_LABEL, SERVICE_ACCOUNT_LABEL]);

/** Returns whether Bulrush derives a label itself, and therefore ignores it in an object's metadata. */
export function isReservedLabel(name: string): boolean {
  return (
    IDENTITY_LABELS.has(name) ||
    name.startsWith(NAMESPACE_LABEL_PREFIX) ||
    name.startsWith(SERVICE_ACCOUNT_LABEL_PREFIX)
  );
}

/**
 * Replaces an object's reserved labels with the non-empty entries of `identity`, so that the object cannot pose as a
 * pod or claim another namespace or service account.
 */
function labelsOf(labels: StringMap | undefined, identity: StringMap = NO_LABELS): ReadonlyMap<string, string> {
  const out = sortedMap(labels ?? NO_LABELS, Object.entries(identity));
  for (const name of out.keys()) if (isReservedLabel(name) && !identity[name]) out.delete(name);
  return out;
}

/** Pod conversion and `applyDefaults` have already overwritten the namespace and orchestrator labels. */
function workloadLabels(labels: StringMap, serviceAccount: string): ReadonlyMap<string, string> {
  return labelsOf(labels, {
    [NAMESPACE_LABEL]: labels[NAMESPACE_LABEL] ?? "",
    [ORCHESTRATOR_LABEL]: labels[ORCHESTRATOR_LABEL] ?? "",
    [SERVICE_ACCOUNT_LABEL]: serviceAccount,
  });
}

function namedPorts(ports: readonly EndpointPortSpec[]): EndpointPort[] {
  return ports.flatMap(({ name, protocol, port }) =>
    name ? [{ name, protocol: parseProtocol(protocol), port } as EndpointPort] : [],
  );
}

export const convertHostEndpoint: Converter<Required<ResourceOf<HostEndpointSpec>>> = (
  { metadata, spec },
  { name },
) => {
  const addresses = (spec.expectedIPs ?? []).map(normalizeAddress);
  const ports = namedPorts(spec.ports ?? []);
  const dscp = parseDscp(metadata.annotations?.["qos.projectcalico.org/dscp"]);
  const value: HostEndpoint = {
    name: spec.interfaceName ?? "",
    expected_ipv4_addrs: addresses.filter(isIPv4),
    expected_ipv6_addrs: addresses.filter(isIPv6),
    labels: labelsOf(metadata.labels),
    profile_ids: spec.profiles ?? [],
    ...(ports.length > 0 && { ports }),
    ...(dscp !== undefined && { qosControls: { dscp } }),
  };
  return [{ key: { type: "HostEndpoint", hostname: spec.node, endpoint: name }, value }];
};

/**
 * Converts a network set. A namespaced set gets its namespace's label and profile, so that namespace selectors match
 * it.
 */
export const convertNetworkSet: Converter<ResourceOf<NetworkSetSpec>> = ({ metadata, spec }, { namespace, name }) => {
  const nets = [...new Set(spec?.nets?.map(normalizeCidr))];
  const labels = metadata.labels ?? {};
  const allowedEgressDomains = [...new Set(spec?.allowedEgressDomains?.map(canonicalDomain))];
  const members = { nets, ...(allowedEgressDomains.length > 0 && { allowedEgressDomains }) };
  if (namespace === "") return globalSetParts(name, { ...members, labels: labelsOf(labels) });
  const value = {
    ...members,
    labels: labelsOf(labels, { [NAMESPACE_LABEL]: namespace }),
    profile_ids: [NAMESPACE_PROFILE_PREFIX + namespace],
  };
  return [{ key: { type: "NetworkSet", name: `${namespace}/${name}` }, value }];
};

/** Maximum number of CIDRs in a GlobalNetworkSet that is sent to agents as one value. Larger sets are split. */
const MAX_UNSPLIT_NETS = 300_000;
const SET_PARTS = 31;

/**
 * Splits a GlobalNetworkSet that may be too large to send into sets named `NAME#N`. They have the same labels, so rules
 * match their union. A CIDR's part depends only on its text, so editing the set does not move other CIDRs. Domain
 * names stay under the set's own name.
 */
function globalSetParts(name: string, set: NetworkSet): KeyValue[] {
  const entry = (part: string, value: NetworkSet): KeyValue => ({ key: { type: "NetworkSet", name: part }, value });
  if (set.nets.length <= MAX_UNSPLIT_NETS) return [entry(name, set)];
  const parts = [...Map.groupBy(set.nets, partOf)].map(([n, nets]) =>
    entry(`${name}#${n}`, { nets, labels: set.labels }),
  );
  return set.allowedEgressDomains ? [entry(name, { ...set, nets: [] }), ...parts] : parts;
}

function partOf(net: string): number {
  let part = 0;
  for (let i = 0; i < net.length; i++) part = (part * 17 + net.charCodeAt(i)) % SET_PARTS;
  return part;
}
