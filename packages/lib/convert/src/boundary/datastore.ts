import { messageOf } from "@bulrush/base";
import {
  applyDefaults,
  CALICO_V3,
  type DatastoreKind,
  errorAt,
  type FieldPath,
  isBlocking,
  isObject,
  type Issue,
  type KubernetesNodeResource,
  lookupKind,
  type PodResource,
  type Resource,
  type ServiceResource,
  validateResource,
  warningAt,
} from "@bulrush/model";
import { checkConverted, validateWithinLimits } from "../budget/object-limits.ts";
import { placeholderOf } from "../budget/placeholder.ts";
import { failClosedConfiguration } from "../fail-closed/felix-configuration.ts";
import { failClosedPolicy } from "../fail-closed/policy.ts";
import { PROFILE_SYNTAX } from "../fail-closed/policy-syntax.ts";
import { dropInvalidFields, RECOVERY, withoutRules } from "../fail-closed/recovery.ts";
import { specWithStrayFields } from "../fail-closed/spelling.ts";
import { failClosedTier } from "../fail-closed/tier.ts";
import { type ConvertedItem, isOverBudget, type ItemKey } from "../item/item.ts";
import { convertAdminNetworkPolicy } from "../kubernetes/admin-network-policy.ts";
import { convertClusterNetworkPolicy } from "../kubernetes/cluster-network-policy.ts";
import { convertKubernetesPolicy } from "../kubernetes/network-policy.ts";
import { convertKubernetesNode, isUnreachableNode, type NodeConversionOptions } from "../kubernetes/node.ts";
import {
  convertPod,
  finalAddressesOf,
  isVisiblePod,
  type PodConversionOptions,
  podEndpointName,
} from "../kubernetes/pod.ts";
import { convertNamespace, convertServiceAccount, profileName } from "../kubernetes/profile.ts";
import { readyNodesOf, trimEndpointSlice, trimService } from "../kubernetes/service.ts";
import { attachRollback } from "../rollback/attach.ts";
import { isUnscoped } from "../v1/config.ts";

export type ConversionOptions = PodConversionOptions & NodeConversionOptions;

/** Describes how one kind of Kubernetes resource is converted to a datastore item. */
interface Mapping {
  /**
   * Returns the name that a Kubernetes resource has after conversion, or undefined to skip the resource. Runs before
   * validation. By default, the name is unchanged.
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
  Service: { toV3: (service) => ({ resource: trimService(service as ServiceResource) }) },
  EndpointSlice: { toV3: (slice) => ({ resource: trimEndpointSlice(slice) }) },
  NetworkPolicy: { toV3: (policy) => ({ resource: convertKubernetesPolicy(policy) }) },
  ClusterNetworkPolicy: {
    toV3: (policy) => ({ resource: convertClusterNetworkPolicy(policy) }),
  },
  AdminNetworkPolicy: { toV3: (policy) => ({ resource: convertAdminNetworkPolicy(policy) }) },
  BaselineAdminNetworkPolicy: { toV3: (policy) => ({ resource: convertAdminNetworkPolicy(policy) }) },
};

/**
 * The datastore trust boundary. Validates a Calico or Kubernetes resource, replaces an invalid one as {@link RECOVERY}
 * specifies, and converts the result to v3. A namespaced resource that exceeds a limit on one object is
 * replaced by a placeholder. Never throws.
 *
 * @returns Undefined for a resource that no driver lists, such as a host-networked or unscheduled pod.
 */
export function toItem(resource: Resource, options: ConversionOptions = {}): ConvertedItem | undefined {
  const item = convertItem(resource, options);
  if (item === undefined || item.value !== undefined) return item;
  // A converted policy lacks a value only if conversion threw. Retry without the original rules: if they caused the
  // exception, the policy can still fail closed for the endpoints that it selects.
  const closed = withoutRules(item.kind, resource);
  const retried = closed && convertItem(closed, options);
  return retried ? { ...retried, issues: item.issues ?? [] } : item;
}

function convertItem(resource: Resource, options: ConversionOptions): ConvertedItem | undefined {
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
    let found = info.namespaced ? validateWithinLimits(resource) : validateResource(resource);
    const input = found.some(isOverBudget) ? placeholderOf(kind, resource) : resource;
    if (input && input !== resource) found = [...found, ...validateResource(input)];
    const isInvalid = found.some((issue) => isBlocking(issue) && !isOverBudget(issue));
    const usable = input && isInvalid ? fallbackOf(kind, input, found) : input;
    const converted = usable && toV3 ? toV3(usable, options) : { resource: usable };
    let value = converted.resource;
    const tooLarge = value && info.namespaced ? checkConverted(kind, value) : undefined;
    if (value && tooLarge) {
      value = placeholderOf(kind, value);
      found = [tooLarge, ...found];
    }
    const issues = boundedIssues(found.concat(converted.issues ?? []));
    const item = { kind, namespace, name, subject, value, issues };
    if (usable?.kind === "EndpointSlice" && !tooLarge) return { ...item, facts: { readyNodes: readyNodesOf(usable) } };
    if (usable?.kind === "Node" && isUnreachableNode(usable as KubernetesNodeResource))
      return { ...item, facts: { isUnreachable: true } };
    const finalAddresses = usable?.kind === "Pod" ? finalAddressesOf(usable as PodResource) : undefined;
    if (finalAddresses !== undefined) return { ...item, facts: { finalAddresses } };
    return attachRollback(item, resource, (previous) => toItem(previous, options));
  } catch (error) {
    const issues = [errorAt([], `Conversion failed: ${messageOf(error)}`)];
    return { kind, namespace, name: name ?? subject.name, subject, value: undefined, issues };
  }
}

/**
 * Maximum number of validation issues kept per resource. Datastore drivers hold the issues in memory, and an unlimited
 * list could be much larger than the resource itself.
 */
const MAX_ITEM_ISSUES = 100;

function boundedIssues(issues: Issue[]): Issue[] {
  if (issues.length <= MAX_ITEM_ISSUES) return issues;
  const rank = (issue: Issue): number => Number(isBlocking(issue)) + Number(issue.severity === "error");
  const worst = issues.sort((a, b) => rank(b) - rank(a)).slice(0, MAX_ITEM_ISSUES);
  return [...worst, warningAt([], `${issues.length - MAX_ITEM_ISSUES} more validation issues are not shown`)];
}

function findInvalid(resource: unknown): FieldPath[] {
  return validateResource(resource)
    .filter(isBlocking)
    .map(({ path }) => path);
}

function fallbackOf(kind: DatastoreKind, resource: Resource, issues: readonly Issue[]): Resource | undefined {
  const { name } = resource.metadata;
  if (kind === "Tier") return { ...resource, spec: failClosedTier(name, resource.spec ?? {}, findInvalid(resource)) };
  // Forward an invalid FelixConfiguration. If it were dropped, agents would silently use the default settings.
  if (kind === "FelixConfiguration") return isUnscoped(name) ? resource : failClosedConfiguration(name, resource);
  const invalid = issues.filter(isBlocking).map(({ path }) => path);
  const { policy, repair } = RECOVERY[kind] ?? {};
  const syntax = resource.kind === "Profile" ? PROFILE_SYNTAX : policy;
  if (syntax) {
    const envelope = { apiVersion: resource.apiVersion, kind: resource.kind, metadata: { name } };
    const findInvalidInSpec = (spec: unknown) => findInvalid({ ...envelope, spec }).map((path) => path.slice(1));
    // Apply defaults first, because the default policy types depend on the original rules.
    const written = specWithStrayFields(applyDefaults(resource), invalid);
    return { ...envelope, metadata: resource.metadata, spec: failClosedPolicy(syntax, written, findInvalidInSpec) };
  }
  if (repair === undefined) return dropInvalidFields(kind, resource, findInvalid);
  const written = specWithStrayFields(resource, invalid);
  const spec = repair(isObject(written) ? written : {});
  const drop = (fields: object) => dropInvalidFields(kind, { ...resource, spec: fields }, findInvalid);
  // A host endpoint that identifies no interface could have protected any of them.
  return drop(spec) ?? (kind === "HostEndpoint" ? drop({ ...spec, interfaceName: "*" }) : undefined);
}

/** Returns the v3 fallback for an object that could not be parsed, or undefined if its kind has no fallback. */
export function unparsableFallback({ kind, name }: ItemKey): Resource | undefined {
  const resource = { apiVersion: CALICO_V3, kind, metadata: { name } };
  if (kind === "Tier") return { ...resource, spec: failClosedTier(name, undefined, []) };
  if (kind === "FelixConfiguration" || kind === "ClusterInformation")
    return fallbackOf(kind, { ...resource, spec: "unparsable" }, []);
  const syntax = RECOVERY[kind]?.policy;
  if (syntax === undefined) return undefined;
  const policy = { ...resource, spec: failClosedPolicy(syntax, undefined, () => []) };
  if (kind === "KubernetesClusterNetworkPolicy") return convertClusterNetworkPolicy(policy);
  if (kind.endsWith("AdminNetworkPolicy")) return convertAdminNetworkPolicy(policy);
  return kind === "KubernetesNetworkPolicy" ? convertKubernetesPolicy(policy) : policy;
}
