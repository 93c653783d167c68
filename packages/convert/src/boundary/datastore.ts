import { messageOf } from "@bulrush/base";
import { failClosedPolicy } from "../fail-closed/policy.ts";
import { dropInvalidFields, RECOVERY } from "../fail-closed/recovery.ts";
import type { ConvertedItem, ItemKey } from "../item/item.ts";
import {
  applyDefaults,
  CALICO_V3,
  type DatastoreKind,
  errorAt,
  type FieldPath,
  isBlocking,
  type Issue,
  lookupKind,
  type KubernetesNodeResource,
  type PodResource,
  type Resource,
  validateResource,
} from "@bulrush/model";
import { convertClusterNetworkPolicy, hasTierAndSubject } from "../kubernetes/cluster-network-policy.ts";
import { convertKubernetesPolicy } from "../kubernetes/network-policy.ts";
import { convertKubernetesNode } from "../kubernetes/node.ts";
import { convertPod, isVisiblePod, podEndpointName } from "../kubernetes/pod.ts";
import { convertNamespace, convertServiceAccount, profileName } from "../kubernetes/profile.ts";
import { isUnscoped } from "../v1/config.ts";

export interface ConversionOptions {
  /** Derive IPAM blocks and tunnel addresses from the pod CIDRs of nodes. Default false. */
  readonly usePodCIDR?: boolean;
  /** The workload interface name prefix (FELIX_INTERFACEPREFIX). Defaults to "cali". */
  readonly interfacePrefix?: string;
}

/** Describes how one kind of Kubernetes resource is converted to a datastore item. */
interface Mapping {
  /**
   * Returns the item name, or undefined to skip the resource. Runs before validation. Defaults to the resource name.
   */
  readonly name?: (resource: Resource) => string | undefined;
  /**
   * Converts a validated resource to v3 and reports any invalid data in its annotations. By default, the resource is
   * used unchanged.
   */
  readonly toV3?: (
    resource: Resource,
    options: ConversionOptions,
  ) => { readonly resource: Resource | undefined; readonly issues?: readonly Issue[] };
}

const KUBERNETES_MAPPINGS: Readonly<Record<string, Mapping>> = {
  Pod: {
    name: (pod) => (isVisiblePod(pod as PodResource) ? podEndpointName(pod as PodResource) : undefined),
    toV3: (pod, options) => convertPod(pod as PodResource, options),
  },
  Node: { toV3: (node, options) => convertKubernetesNode(node as KubernetesNodeResource, options) },
  Namespace: { name: profileName, toV3: (namespace) => ({ resource: convertNamespace(namespace) }) },
  ServiceAccount: {
    name: profileName,
    toV3: (account) => ({ resource: convertServiceAccount(account) }),
  },
  NetworkPolicy: { toV3: (policy) => ({ resource: convertKubernetesPolicy(policy) }) },
  ClusterNetworkPolicy: {
    toV3: (policy) => ({ resource: convertClusterNetworkPolicy(policy) }),
  },
};

/**
 * The datastore trust boundary. Validates a Calico or Kubernetes resource, replaces an invalid one as {@link RECOVERY}
 * specifies, and converts the result to v3. Never throws.
 *
 * @returns Undefined for a resource that no driver lists, such as a host-networked or unscheduled pod.
 */
export function toItem(resource: Resource, options: ConversionOptions = {}): ConvertedItem | undefined {
  const info = lookupKind(resource.apiVersion, resource.kind);
  if (info === undefined) return undefined;
  const kind = info.listedAs;
  const mapping = (info.apiVersion === CALICO_V3 ? undefined : KUBERNETES_MAPPINGS[info.kind]) ?? {};
  const { toV3 } = mapping;
  const subject = { kind: resource.kind, namespace: resource.metadata.namespace ?? "", name: resource.metadata.name };
  const namespace = kind === "Profile" ? "" : subject.namespace;
  let name: string | undefined = subject.name;
  try {
    if (mapping.name) name = mapping.name(resource);
    if (name === undefined) return undefined;
    const issues = validateResource(resource);
    const usable = issues.some(isBlocking) ? fallbackOf(kind, resource, issues) : resource;
    const converted = usable && toV3 ? toV3(usable, options) : { resource: usable };
    return { kind, namespace, name, subject, value: converted.resource, issues: issues.concat(converted.issues ?? []) };
  } catch (error) {
    const issues = [errorAt([], `Conversion failed: ${messageOf(error)}`)];
    return { kind, namespace, name: name ?? subject.name, subject, value: undefined, issues };
  }
}

function findInvalid(resource: unknown): FieldPath[] {
  return validateResource(resource)
    .filter(isBlocking)
    .map(({ path }) => path);
}

const ENVELOPE_FIELDS: ReadonlySet<unknown> = new Set(["metadata", "spec", "status"]);

function fallbackOf(kind: DatastoreKind, resource: Resource, issues: readonly Issue[]): Resource | undefined {
  // Forward an invalid FelixConfiguration. If it were dropped, agents would silently use the default settings.
  if (kind === "FelixConfiguration" && isUnscoped(resource.metadata.name)) return resource;
  const syntax = RECOVERY[kind]?.policy;
  if (syntax === undefined) return dropInvalidFields(kind, resource, findInvalid);
  if (kind === "KubernetesClusterNetworkPolicy" && !hasTierAndSubject(resource)) return undefined;
  const { apiVersion, kind: manifestKind, metadata } = resource;
  const envelope = { apiVersion, kind: manifestKind, metadata: { name: metadata.name } };
  // An unknown top-level field of a policy may be a spec field with the wrong indentation.
  const hasUnknownTopLevelField = issues.some(
    (issue) => isBlocking(issue) && !ENVELOPE_FIELDS.has(issue.path[0] ?? "spec"),
  );
  const findInvalidInSpec = (spec: unknown): FieldPath[] => [
    ...findInvalid({ ...envelope, spec }).map((path) => path.slice(1)),
    ...(hasUnknownTopLevelField ? [["(unknown)"]] : []),
  ];
  // Apply defaults first, because the default policy types depend on the original rules.
  return { ...resource, spec: failClosedPolicy(syntax, applyDefaults(resource).spec ?? {}, findInvalidInSpec) };
}

/** Returns the v3 fallback for an object that could not be parsed, or undefined if its kind has no fallback. */
export function unparsableFallback({ kind, name }: ItemKey): Resource | undefined {
  const resource = { apiVersion: CALICO_V3, kind, metadata: { name } };
  if (kind === "Tier") return resource;
  if (kind === "FelixConfiguration" && isUnscoped(name)) return { ...resource, spec: "unparsable" };
  const syntax = RECOVERY[kind]?.policy;
  if (syntax === undefined || kind === "KubernetesClusterNetworkPolicy") return undefined;
  const policy = { ...resource, spec: failClosedPolicy(syntax, undefined, () => []) };
  return kind === "KubernetesNetworkPolicy" ? convertKubernetesPolicy(policy) : policy;
}
