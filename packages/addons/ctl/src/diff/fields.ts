/**
 * Decides which fields of a change matter, and which of those the comparison does not evaluate.
 *
 * The converters define what matters: this file compares their output, not the manifests. Each field of that output
 * that changes makes the comparison incomplete unless it is known to be covered, so a new field or kind fails closed.
 */
import { definitionKey, type RepositoryResource } from "@bulrush/analysis/repository";
import { getOrInsert } from "@bulrush/base";
import { FELIX_TABLE, felixParametersOf, type Setting } from "@bulrush/config";
import { convertResources, resourceIdentity } from "@bulrush/convert";
import { FELIX_SYNCER_KINDS } from "@bulrush/datastore";
import {
  AUTO_HOST_ENDPOINTS_ANNOTATION,
  autoCreateChoiceOf,
  isObject,
  lookupKind,
  policyKeyOf,
  type Resource,
  sameValue,
  type Update,
} from "@bulrush/model";
import { VERDICT_SETTINGS } from "@bulrush/verdict";
import type { EvaluatedState } from "../input/cluster-state.ts";

/** `every-field.test.ts` shows that each field of a policy reaches a verdict. */
const POLICY_TYPES = ["Policy", "Tier", "Profile", "ProfileRules", "ProfileLabels"];
/** Types that report a status, or record address ownership that conversion has already applied. */
const RECORD_TYPES = ["Block", "BlockAffinity", "IPAMHandle", "IPReservation", "ServiceAddress", "CalicoNodeStatus"];
const PORTS = ["ports.name", "ports.protocol", "ports.port"];

/** The fields whose change needs no warning, by type of key or kind. A path covers the fields below it. */
const COVERED: Readonly<Record<string, readonly string[]>> = {
  ...Object.fromEntries([...POLICY_TYPES, ...RECORD_TYPES].map((type) => [type, ["*"]])),
  // The last five only identify the pod.
  WorkloadEndpoint: [
    "labels",
    "profile_ids",
    "ipv4_nets",
    "ipv6_nets",
    ...PORTS,
    "name",
    "generate_name",
    "uid_hash",
    "annotations",
    "state",
  ],
  HostEndpoint: ["labels", "profile_ids", "expected_ipv4_addrs", "expected_ipv6_addrs", ...PORTS],
  NetworkSet: ["labels", "profile_ids", "nets", "allowedEgressDomains"],
  IPPool: ["cidr", "ipip", "ipip_mode", "vxlan_mode"],
  Node: [
    "addresses",
    "bgp.ipv4Address",
    "bgp.ipv6Address",
    "ipv4VXLANTunnelAddr",
    "status.podCIDRs",
    "status.podNetworkAddresses",
    "status.hasStartupTaint",
  ],
  KubernetesService: [
    "type",
    "selector",
    ...PORTS,
    "ports.targetPort",
    "ports.nodePort",
    "externalName",
    "internalTrafficPolicy",
    "externalTrafficPolicy",
    "clusterIP",
    "clusterIPs",
    "externalIPs",
    "loadBalancerIP",
    "status.loadBalancer",
  ],
  KubernetesEndpointSlice: ["addressType", "endpoints.addresses", "endpoints.hostname", ...PORTS],
};
/** The further fields that are covered if their object is added or deleted, because its connections are listed. */
const COVERED_WITH_OBJECT: typeof COVERED = {
  WorkloadEndpoint: ["qosControls"],
  HostEndpoint: ["name"],
  IPPool: ["*"],
  Node: ["*"],
};

/** The fields that decide where a Service sends its traffic. */
const SERVICE_BACKEND_FIELD = /^selector\.|\.targetPort$/;
/** The annotations with which the CNI plugin changes a pod's addresses. No converter reads most of them. */
const CNI_ANNOTATION = /^cni\.projectcalico\.org\/(?!podIPs?$|containerID$)/;
/** The annotations that change whether an object is deployed. */
const DEPLOYER_ANNOTATION =
  /^(?:argocd\.argoproj\.io|helm\.sh)\/hook$|^config\.kubernetes\.io\/local-config$|^kustomize\.toolkit\.fluxcd\.io\/(?:ssa|reconcile)$/;

/** The lowercase names of the settings that reach an agent's graph or dataplane, but no verdict. */
const UNEVALUATED_SETTINGS: ReadonlySet<string> = new Set(
  Object.entries<Setting>(FELIX_TABLE)
    .filter(([, { reload = "process", noEffect, supported }]) => reload !== "process" && (!noEffect || supported))
    .flatMap(([name]) => (VERDICT_SETTINGS.some((it) => it === name) ? [] : name.toLowerCase())),
);

/** Returns whether agents do not receive a resource, so that only its manifest shows a change. Controllers may read it. */
export function isOutsideState({ apiVersion, kind }: Pick<Resource, "apiVersion" | "kind">): boolean {
  return !FELIX_SYNCER_KINDS.some((it) => it === lookupKind(apiVersion, kind)?.listedAs);
}

/**
 * Returns whether two lists of resources, as `readRepository` returns them, differ in anything that can affect a
 * connection in some cluster. If not, replacing one by the other needs no comparison. Images, resource limits, replicas,
 * most annotations, and the files and order of different objects do not count. Include the `alternatives`, because a
 * discarded definition matters too.
 */
export function differsInEffect(before: readonly RepositoryResource[], after: readonly RepositoryResource[]): boolean {
  const old = Map.groupBy(before, definitionKey);
  const next = Map.groupBy(after, definitionKey);
  if (before.length !== after.length) return true;
  for (const [id, definitions] of old) {
    const nextDefinitions = next.get(id) ?? [];
    if (!definitions.every((definition, i) => hasSameEffect(definition, nextDefinitions[i]))) return true;
  }
  return false;
}

function hasSameEffect(before: RepositoryResource, after: RepositoryResource | undefined): boolean {
  if (after === undefined) return false;
  const isIdentical = sameValue([before.resource, before.workload], [after.resource, after.workload]);
  return isIdentical || sameValue(effectOf(before), effectOf(after));
}

/** Returns everything about a resource that can affect a connection, as an opaque value for `sameValue`. */
function effectOf({ resource, workload }: RepositoryResource): unknown {
  const { nodeName, hostNetwork } = isObject(resource.spec) ? resource.spec : {};
  // The converter skips a pod that has no node or is on the host network.
  const spec = { ...(resource.spec as object), nodeName: nodeName || "node", hostNetwork: false };
  const { updates, problems } = convertResources([resource.kind === "Pod" ? { ...resource, spec } : resource]);
  const isUnconverted = isOutsideState(resource) || problems.some(({ severity }) => severity === "error");
  const placement = [nodeName, hostNetwork === true, workload?.selector, workload?.owner];
  return [updates, isUnconverted && resource, placement, unconvertedOf(resource, true)];
}

/**
 * Returns one message for each changed field that can affect connections in a way that the comparison does not show.
 *
 * @param hasManifests Whether `before` has the manifests of its objects, and therefore their annotations.
 * @param followsServices Whether flows through Services are compared. Recorded connections name only their backends.
 */
export function fieldChanges(
  before: EvaluatedState,
  after: EvaluatedState,
  { hasManifests, followsServices }: { readonly hasManifests: boolean; readonly followsServices: boolean },
): string[] {
  const converted = convertedFieldChanges(before, after, followsServices);
  const unconverted = hasManifests ? unconvertedFieldChanges(before, after) : [];
  return [...converted, ...unconverted].map((change) => `a change to ${change} was not evaluated`);
}

/** Names the changed fields of the converters' output that the comparison does not cover. */
function convertedFieldChanges(before: EvaluatedState, after: EvaluatedState, followsServices: boolean): string[] {
  const old = objectsOf(before);
  const next = objectsOf(after);
  const assumedNodes = after.resources.filter(({ isAssumed, resource }) => isAssumed && resource.kind === "Node");
  const nodes = [...next.values()].filter(({ type }) => type === "Node");
  const hasNodes = nodes.length > assumedNodes.length;
  const allObjects = new Map([...old, ...next]);
  return [...allObjects].flatMap(([id, { type, name }]) => {
    const oldValue = old.get(id)?.value;
    const newValue = next.get(id)?.value;
    if (sameValue(oldValue, newValue)) return [];
    if (newValue === undefined && type === "WorkloadEndpoint") return [];
    const context = { type, isEdit: Boolean(oldValue && newValue), hasNodes, followsServices };
    const subject = `${type.replace(/^Kubernetes/, "")} ${name}`.trim();
    const uncovered = changedFields(oldValue, newValue).filter((field) => !isCovered(field, context));
    return uncovered.map((field) => `${field} of ${subject}`);
  });
}

interface FieldContext {
  /** The key type or kind of the field's object. */
  readonly type: string;
  /** False if the whole object is added or deleted. */
  readonly isEdit: boolean;
  /** Whether the new state has Nodes other than assumed ones. */
  readonly hasNodes: boolean;
  readonly followsServices: boolean;
}

/** Returns whether a change to a field, given as a dotted path, needs no warning. */
function isCovered(field: string, { type, isEdit, hasNodes, followsServices }: FieldContext): boolean {
  if (type === "FelixConfiguration") {
    const setting = field.toLowerCase().replace(/\..*/, "");
    return !UNEVALUATED_SETTINGS.has(setting);
  }
  // The endpoints of the Nodes are compared. Without Nodes, nothing shows the change.
  if (type === "KubeControllersConfiguration" && isAutoHostEndpointField(field)) return hasNodes;
  if (!followsServices && isEdit && SERVICE_BACKEND_FIELD.test(field)) return false;
  return isUnderAny(field, COVERED[type]) || (!isEdit && isUnderAny(field, COVERED_WITH_OBJECT[type]));
}

function isUnderAny(field: string, paths: readonly string[] = []): boolean {
  return paths.some((path) => path === "*" || `${field}.`.startsWith(`${path}.`));
}

/** Names the changed annotations and fields that matter although no converter reads them. */
function unconvertedFieldChanges(before: EvaluatedState, after: EvaluatedState): string[] {
  const versions = new Map(before.resources.map(({ resource }) => [resourceIdentity(resource), resource]));
  return after.resources.flatMap(({ resource, workload, source }) => {
    const previous = versions.get(resourceIdentity(resource));
    // A new hook, such as a test Pod, is compared as if it stayed. That hides something only if it is a policy.
    const withEdits = previous !== undefined || policyKeyOf(resource) !== undefined;
    return changedFields(unconvertedOf(previous, withEdits), unconvertedOf(resource, withEdits)).map(
      (field) => `${field} of ${workload?.kind ?? resource.kind} ${resource.metadata.name} in ${source.file}`,
    );
  });
}

function isAutoHostEndpointField(field: string): boolean {
  return field === AUTO_HOST_ENDPOINTS_ANNOTATION || field.startsWith("controllers.node.hostEndpoint.");
}

/** Returns what matters although no converter reads it. `withEdits` adds what a new object may have without a warning. */
function unconvertedOf(resource: Resource | undefined, withEdits: boolean): object {
  const isKept = (name: string): boolean =>
    CNI_ANNOTATION.test(name) || (withEdits && (DEPLOYER_ANNOTATION.test(name) || /source-?ranges$/i.test(name)));
  const { loadBalancerSourceRanges } = isObject(resource?.spec) ? resource.spec : {};
  const fields = {
    ...resource?.metadata.annotations,
    ...(loadBalancerSourceRanges ? { loadBalancerSourceRanges } : {}),
  };
  return Object.fromEntries(Object.entries(fields).filter(([name]) => isKept(name)));
}

interface StateObject {
  readonly type: string;
  readonly name: string;
  readonly value: unknown;
}

/** Returns the converted objects of a state and the resources that are outside it, by a unique ID. */
function objectsOf({ updates, resources }: EvaluatedState): ReadonlyMap<string, StateObject> {
  const objects = new Map(updates.map((update) => [update.path, objectOf(update)]));
  for (const resource of resources.map((entry) => entry.resource).filter(isOutsideState)) {
    const { kind, metadata, spec } = resource;
    const optIn = autoCreateChoiceOf(resource);
    const value = optIn === undefined ? spec : { ...(spec as object), [AUTO_HOST_ENDPOINTS_ANNOTATION]: optIn };
    objects.set(`${kind} ${metadata.name}`, { type: kind, name: metadata.name, value });
  }
  return objects;
}

function objectOf({ key, value }: Update): StateObject {
  if (key.type === "GlobalConfig" || key.type === "HostConfig") {
    const name = key.type === "HostConfig" ? `node.${key.hostname}` : "default";
    return { type: "FelixConfiguration", name, value: { [key.name]: value } };
  }
  const { workload, name, endpoint, cidr, hostname } = key as object as Partial<Record<string, string>>;
  if (key.type !== "Resource")
    return { type: key.type, name: workload ?? name ?? endpoint ?? cidr ?? hostname ?? "", value };
  // Of the metadata, only the labels and annotations of a Node and the labels of a slice are read. They are evaluated.
  const { apiVersion, kind, metadata: _, spec, ...rest } = value as Resource;
  const object = { type: key.kind, name: key.namespace ? `${key.namespace}/${key.name}` : key.name };
  if (isOutsideState({ apiVersion, kind })) return { ...object, value: undefined };
  if (kind !== "FelixConfiguration") return { ...object, value: { ...(spec as object), ...rest } };
  // Each setting changes for some node if the selector does.
  const selector = isObject(spec) ? spec["nodeSelector"] : undefined;
  const settings = [...felixParametersOf(value as Resource)].map(([setting, text]) => [setting, [text, selector]]);
  return { ...object, value: Object.fromEntries(settings) };
}

/** Returns the paths of the leaves in which two values differ. The items of a list share its path. */
function changedFields(before: unknown, after: unknown): string[] {
  const leaves = new Map<string, { before: unknown[]; after: unknown[] }>();
  function visit(value: unknown, path: readonly string[], side: "before" | "after"): void {
    if (Array.isArray(value)) {
      for (const item of value) visit(item, path, side);
    } else if (isObject(value) && !(value instanceof Map)) {
      for (const [name, child] of Object.entries(value)) visit(child, [...path, name], side);
    } else if (value !== undefined) {
      const field = path.join(".") || "the value";
      const values = getOrInsert(leaves, field, () => ({ before: [], after: [] }));
      values[side].push(value);
    }
  }
  visit(before, [], "before");
  visit(after, [], "after");
  return [...leaves].flatMap(([field, values]) => (sameValue(values.before, values.after) ? [] : field));
}
