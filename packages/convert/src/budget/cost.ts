/**
 * Estimates the cost of validating and enforcing a resource, without doing that work. See docs/reference/budgets.md.
 */
import {
  type DatastoreKind,
  type EndpointSliceResource,
  type EntityRule,
  type GlobalNetworkPolicySpec,
  isNumericPort,
  isObject,
  MAX_RESOURCE_NESTING,
  type NetworkSetSpec,
  type ProfileSpec,
  type Resource,
  type WorkloadEndpointSpec,
} from "@bulrush/model";
import { RECOVERY } from "../fail-closed/recovery.ts";
import { convertKubernetesPolicy } from "../kubernetes/network-policy.ts";
import type { RollbackResource } from "../rollback/attach.ts";

const COST = {
  character: 1 / 32,
  selectorCharacter: 1 / 2,
  /**
   * Processing cost of each JSON value in a policy. Values cost more in policies than in other resources, because they
   * take longer to validate and are programmed into the kernel.
   */
  policyValue: 4,
  label: 10,
  /**
   * The cost per character of a selector that another rule also uses. The rules share one IP set, but agents still
   * parse the selector once per rule.
   */
  repeatedSelectorCharacter: 1 / 8,
  rule: 50,
  set: 100,
  /**
   * Processing cost of each pod address after the first two, regardless of IP family. Each such address needs a route
   * and joins every IP set that selects the pod.
   */
  extraAddress: 1000,
  /**
   * The cost of each (address, named port) pair of a pod. Each pair becomes an IP set member on every node whose rules
   * use the port name.
   */
  portMember: 10,
} as const;

/** Processing cost charged per invalid field of a resource, for reporting it and building a fallback resource. */
export const ISSUE_COST = 100;

/** Estimates the work of validating a resource, in budget cost units. The resource may be malformed. */
export function validationCost(kind: DatastoreKind, resource: Resource): number {
  const labels = labelCost(resource.metadata.labels);
  if (!RECOVERY[kind]?.policy) return Math.ceil(labels + sizeOf(resource));
  const { ingress, egress } = isObject(resource.spec) ? resource.spec : {};
  return Math.ceil(labels + COST.policyValue * sizeOf(resource) + COST.rule * (count(ingress) + count(egress)));
}

/** Returns the cost of distributing and enforcing a validated v3 resource. */
export function enforcementCost(kind: DatastoreKind, resource: Resource): number {
  if (!RECOVERY[kind]?.policy) return validationCost(kind, resource) + expansionCost(kind, resource);
  const { spec } = kind === "StagedKubernetesNetworkPolicy" ? convertKubernetesPolicy(resource) : resource;
  const previous = (resource as RollbackResource).rollback?.previous;
  return Math.ceil(policyCost(spec ?? {}) + (previous ? policyCost(previous) : 0));
}

/**
 * Returns the processing cost of a value's size: one cost unit per JSON value, plus `COST.character` units per
 * character of its strings and keys.
 */
function sizeOf(value: unknown, depth = 0): number {
  if (typeof value === "string") return 1 + value.length * COST.character;
  if (typeof value !== "object" || value === null || depth > MAX_RESOURCE_NESTING) return 1;
  let size = 1;
  if (Array.isArray(value)) for (const entry of value) size += sizeOf(entry, depth + 1);
  else
    for (const key in value)
      size += key.length * COST.character + sizeOf((value as Record<string, unknown>)[key], depth + 1);
  return size;
}

function labelCost(labels: unknown): number {
  return isObject(labels) ? Object.keys(labels).length * COST.label : 0;
}

function count(list: unknown): number {
  return Array.isArray(list) ? list.length : 0;
}

function expansionCost(kind: DatastoreKind, resource: Resource): number {
  const spec = resource.spec ?? {};
  if (kind === "WorkloadEndpoint") {
    const { ipNetworks, ports, ipNATs, allowSpoofedSourcePrefixes } = spec as WorkloadEndpointSpec;
    return (
      count(ipNetworks) * count(ports) * COST.portMember +
      Math.max(0, count(ipNetworks) - 2) * COST.extraAddress +
      (count(ipNATs) + count(allowSpoofedSourcePrefixes)) * COST.rule
    );
  }
  if (kind === "KubernetesEndpointSlice") {
    // Charge an EndpointSlice only for its addresses. Agents build (address, port) pairs only for Services that a rule
    // references, and enforce their own limit on those pairs.
    const { endpoints } = resource as EndpointSliceResource;
    return (endpoints ?? []).reduce((sum, { addresses }) => sum + count(addresses), 0);
  }
  if (kind === "NetworkSet") return count((spec as NetworkSetSpec).nets);
  return kind === "Profile" ? labelCost((spec as ProfileSpec).labelsToApply) : 0;
}

function policyCost(spec: GlobalNetworkPolicySpec): number {
  let cost = sizeOf(spec) + [spec.selector, spec.serviceAccountSelector].join("").length * COST.selectorCharacter;
  // Rules that have the same selectors share an IP set, so the cost of that IP set is charged only once.
  const selectors = new Set<string>();
  for (const { source, destination } of [...(spec.ingress ?? []), ...(spec.egress ?? [])]) {
    // Charge the cost of a rule for each combination of named source and destination ports, because each combination
    // can need its own kernel rule.
    cost += COST.rule * (1 + countNames(source?.ports)) * (1 + countNames(destination?.ports));
    for (const side of [source, destination]) {
      if (!side) continue;
      const text = selectorText(side);
      if (selectors.has(text)) cost += text.length * COST.repeatedSelectorCharacter;
      selectors.add(text);
      cost += COST.set * (countNames(side.ports) + countNames(side.notPorts));
      for (const entries of [side.nets, side.notNets, side.ports, side.notPorts].map(count))
        cost += entries * COST.policyValue + (entries > 1 ? COST.rule : 0);
    }
  }
  for (const text of selectors) if (text !== "") cost += COST.set + text.length * COST.selectorCharacter;
  return cost;
}

function countNames(ports: EntityRule["ports"]): number {
  return count(ports?.filter((port) => !isNumericPort(port)));
}

/** Concatenates everything that defines the IP set of a source or destination. */
function selectorText({ selector, notSelector, namespaceSelector, serviceAccounts, services }: EntityRule): string {
  const accounts = [serviceAccounts?.selector, serviceAccounts?.names?.join("', '")];
  return [selector, notSelector, namespaceSelector, ...accounts, services?.namespace, services?.name].join(" ").trim();
}
