import { messageOf } from "@bulrush/base";
import {
  applyDefaults,
  CALICO_V3,
  type DatastoreKind,
  errorAt,
  type FieldPath,
  isBlocking,
  type Issue,
  type KubernetesNodeResource,
  lookupKind,
  type PodResource,
  type Resource,
  type ServiceResource,
  validateResource,
  warningAt,
} from "@bulrush/model";
import { type Budgets, DEFAULT_BUDGETS, FREE_COST, isOverBudget, overBudgetIssue } from "../budget/budgets.ts";
import { enforcementCost, ISSUE_COST, validationCost } from "../budget/cost.ts";
import { placeholderOf } from "../budget/placeholder.ts";
import { failClosedConfiguration } from "../fail-closed/felix-configuration.ts";
import { failClosedPolicy } from "../fail-closed/policy.ts";
import { dropInvalidFields, RECOVERY, withoutRules } from "../fail-closed/recovery.ts";
import { failClosedTier } from "../fail-closed/tier.ts";
import type { ConvertedItem, ItemKey } from "../item/item.ts";
import { convertAdminNetworkPolicy } from "../kubernetes/admin-network-policy.ts";
import { convertClusterNetworkPolicy } from "../kubernetes/cluster-network-policy.ts";
import { convertKubernetesPolicy } from "../kubernetes/network-policy.ts";
import { convertKubernetesNode } from "../kubernetes/node.ts";
import { convertPod, isVisiblePod, type PodConversionOptions, podEndpointName } from "../kubernetes/pod.ts";
import { convertNamespace, convertServiceAccount, profileName } from "../kubernetes/profile.ts";
import { trimEndpointSlice, trimService } from "../kubernetes/service.ts";
import { attachRollback } from "../rollback/attach.ts";
import { isUnscoped } from "../v1/config.ts";

export interface ConversionOptions extends PodConversionOptions {
  /** Derive IPAM blocks and tunnel addresses from the pod CIDRs of nodes. Default false. */
  readonly usePodCIDR?: boolean;
  /** Limits on the cost of namespaced objects. Defaults to {@link DEFAULT_BUDGETS}. */
  readonly budgets?: Budgets | undefined;
}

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
 * specifies, and converts the result to v3. A namespaced resource that is too costly to validate or to enforce is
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
    const { budgets = DEFAULT_BUDGETS } = options;
    const { input, found } = info.namespaced
      ? validateWithinBudget(kind, resource, budgets.object)
      : { input: resource, found: validateResource(resource) };
    const usable =
      input && found.some((issue) => isBlocking(issue) && !isOverBudget(issue))
        ? fallbackOf(kind, input, found)
        : input;
    const converted = usable && toV3 ? toV3(usable, options) : { resource: usable };
    const issues = boundedIssues(found.concat(converted.issues ?? []));
    const current = { kind, namespace, name, subject, value: converted.resource, issues };
    const item = attachRollback(current, resource, (previous) => toItem(previous, options));
    return info.namespaced ? withinBudget(item, subject.namespace, budgets) : item;
  } catch (error) {
    const issues = [errorAt([], `Conversion failed: ${messageOf(error)}`)];
    return { kind, namespace, name: name ?? subject.name, subject, value: undefined, issues };
  }
}

/**
 * Validates a resource. If the cost of validating it would exceed `budget`, a placeholder replaces the resource.
 * Returns the resource or placeholder, with the validation issues.
 */
function validateWithinBudget(
  kind: DatastoreKind,
  resource: Resource,
  budget: number,
): { input: Resource | undefined; found: readonly Issue[] } {
  let cost = validationCost(kind, resource);
  let found: readonly Issue[] = [];
  if (cost <= budget) {
    const maxIssues = Math.ceil(budget / ISSUE_COST);
    found = validateResource(resource, maxIssues);
    if (found[0]?.code !== "too-many-issues") return { input: resource, found };
    cost += maxIssues * ISSUE_COST;
  }
  const input = placeholderOf(kind, resource, "object");
  return {
    input,
    found: [overBudgetIssue("object", cost, budget), ...found, ...(input ? validateResource(input) : [])],
  };
}

/**
 * Replaces a converted resource with a placeholder if its processing cost exceeds the per-object budget. Also records
 * how much the resource counts against its namespace's budget.
 */
function withinBudget(item: ConvertedItem, namespace: string, budgets: Budgets): ConvertedItem {
  let { value, issues = [] } = item;
  let cost = value ? enforcementCost(item.kind, value) : 0;
  if (value && cost > budgets.object) {
    issues = [overBudgetIssue("object", cost, budgets.object), ...issues];
    value = placeholderOf(item.kind, value, "object");
    cost = value ? enforcementCost(item.kind, value) : 0;
  } else if (cost <= FREE_COST) return item;
  const charge = { namespace, amount: cost - FREE_COST, limit: budgets.namespace };
  return { ...item, value, issues, ...(charge.amount > 0 && { charge }) };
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

/** Returns whether an invalid field of a policy may be a spec field with the wrong indentation. */
function isMisplaced([part = "spec", field = "name"]: FieldPath): boolean {
  if (part === "metadata") return !["name", "namespace", "labels", "annotations"].includes(String(field));
  return part !== "spec" && part !== "status";
}

function fallbackOf(kind: DatastoreKind, resource: Resource, issues: readonly Issue[]): Resource | undefined {
  const { name } = resource.metadata;
  if (kind === "Tier") return { ...resource, spec: failClosedTier(name, resource.spec ?? {}, findInvalid(resource)) };
  // Forward an invalid FelixConfiguration. If it were dropped, agents would silently use the default settings.
  if (kind === "FelixConfiguration") return isUnscoped(name) ? resource : failClosedConfiguration(name, resource);
  const syntax = RECOVERY[kind]?.policy;
  if (syntax === undefined) return dropInvalidFields(kind, resource, findInvalid);
  const { apiVersion, kind: manifestKind, metadata } = resource;
  const envelope = { apiVersion, kind: manifestKind, metadata: { name: metadata.name } };
  const hasMisplacedField = issues.some((issue) => isBlocking(issue) && isMisplaced(issue.path));
  const findInvalidInSpec = (spec: unknown): FieldPath[] => [
    ...findInvalid({ ...envelope, spec }).map((path) => path.slice(1)),
    ...(hasMisplacedField ? [["(unknown)"]] : []),
  ];
  // Apply defaults first, because the default policy types depend on the original rules.
  return { ...resource, spec: failClosedPolicy(syntax, applyDefaults(resource).spec ?? {}, findInvalidInSpec) };
}

/** Returns the v3 fallback for an object that could not be parsed, or undefined if its kind has no fallback. */
export function unparsableFallback({ kind, name }: ItemKey): Resource | undefined {
  const resource = { apiVersion: CALICO_V3, kind, metadata: { name } };
  if (kind === "Tier") return { ...resource, spec: failClosedTier(name, undefined, []) };
  if (kind === "FelixConfiguration" && isUnscoped(name)) return { ...resource, spec: "unparsable" };
  const syntax = RECOVERY[kind]?.policy;
  if (syntax === undefined) return undefined;
  const policy = { ...resource, spec: failClosedPolicy(syntax, undefined, () => []) };
  if (kind === "KubernetesClusterNetworkPolicy") return convertClusterNetworkPolicy(policy);
  if (kind.endsWith("AdminNetworkPolicy")) return convertAdminNetworkPolicy(policy);
  return kind === "KubernetesNetworkPolicy" ? convertKubernetesPolicy(policy) : policy;
}
