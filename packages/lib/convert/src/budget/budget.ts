/** The budget of a namespace, and how its objects are counted. See docs/reference/budgets.md. */
import { hash } from "node:crypto";
import type { Exhaustive } from "@bulrush/base";
import {
  type DatastoreKind,
  type EntityRule,
  errorAt,
  type GlobalNetworkPolicySpec,
  isNumericPort,
  isObject,
  type Issue,
  type NetworkSetSpec,
  type Resource,
  warningAt,
} from "@bulrush/model";
import { type ConvertedItem, OVER_BUDGET } from "../item/item.ts";
import { convertKubernetesPolicy } from "../kubernetes/network-policy.ts";

export const COUNTS = ["rules", "sets", "addresses", "bytes", "memory"] as const;
export type Count = (typeof COUNTS)[number];

/** The limits of one namespace, or its usage. `addresses` includes ports. For `memory`, see {@link memoryChargeOf}. */
export type Budget = Readonly<Record<Count, number>>;

/**
 * The default resource budget of each namespace. `BULRUSH_BUDGET` overrides it. It has room for 1,500 services that
 * allow each of their 9,300 connections at both ends, and DNS.
 */
export const DEFAULT_BUDGET: Budget = {
  rules: 24_000,
  sets: 4000,
  addresses: 100_000,
  bytes: 8_000_000,
  memory: 24_000_000,
};

/** The environment variable that changes the budget. */
export const BUDGET_VARIABLE = "BULRUSH_BUDGET";

/** The use of one count: an amount, or the IDs of things that count once however many objects use them. */
export type BudgetUse = number | readonly string[];

/** The use of each count by one version of an object. */
export type Charge = Readonly<Record<Exclude<Count, "sets">, number>> & {
  readonly sets: readonly string[];
  /** The number of rules that change if the domain names of a NetworkSet do, at most. It has no limit. */
  readonly setSelectors: number;
};

/** The conditions that can need kernel sets or more than one kernel rule. */
type ChargedSide = Exhaustive<
  EntityRule,
  "selector, notSelector, namespaceSelector, serviceAccounts.*, services.*, nets, notNets, ports, notPorts, domains"
>;

const WARNING_SHARE = 0.8;
const CONDITIONS_PER_SET = 8;
/** The dataplane matches up to this many CIDRs without a set. */
const MAX_INLINE_NETS = 4;
/** About the memory of a label or a list entry, apart from its text. */
const BYTES_PER_VALUE = 64;
/**
 * The memory of one object that is not counted, so that the number of ordinary objects does not matter. A pod has room
 * for about 250 labels, and an EndpointSlice for the 100 endpoints that Kubernetes puts in one.
 */
const FREE_MEMORY: Readonly<Partial<Record<DatastoreKind, number>>> = {
  Profile: 8192,
  KubernetesService: 8192,
  WorkloadEndpoint: 32_768,
  KubernetesEndpointSlice: 49_152,
};
const NO_CHARGE: Charge = { rules: 0, sets: [], addresses: 0, bytes: 0, memory: 0, setSelectors: 0 };

const ADVICE: Readonly<Record<Count, string>> = {
  rules: "Combine or delete rules and domain names",
  sets: "Reuse selectors and port lists",
  addresses: "Aggregate CIDRs, use port ranges or a GlobalNetworkSet",
  bytes: "Shorten or delete policies and NetworkSets",
  memory: "Remove labels, ports or endpoints from the largest Pods, ServiceAccounts, Services and EndpointSlices",
};
const UNITS: Readonly<Partial<Record<Count, string>>> = { addresses: "addresses and ports", memory: "bytes of memory" };

/** Formats an amount, as in "1,200 rules", or "1,200 of 10,000 rules" with a `limit`. */
export function formatUse(count: Count, amount: number, limit?: number): string {
  const amounts = limit === undefined ? [amount] : [amount, limit];
  const numbers = amounts.map((value) => value.toLocaleString("en-US"));
  return `${numbers.join(" of ")} ${UNITS[count] ?? count}`;
}

/** Returns an error that consists of `cause` and the remedies for `count`. */
export function overBudgetIssue(count: Count, cause: string): Issue {
  const message = `${cause}. ${ADVICE[count]}, or ask an administrator to raise "${count}" in ${BUDGET_VARIABLE}`;
  return { ...errorAt([], message), code: OVER_BUDGET };
}

/** Returns an error for each count that a change of a namespace's usage increases beyond its limit. */
export function excessIssues(namespace: string, before: Budget, after: Budget, budget: Budget): Issue[] {
  return COUNTS.filter((count) => after[count] > Math.max(before[count], budget[count])).map((count) => {
    const use = formatUse(count, after[count], budget[count]);
    return overBudgetIssue(count, `Namespace ${namespace} would exceed its budget, with ${use}`);
  });
}

/** Returns a warning for each count of which a namespace uses from 80% to 100%. */
export function nearBudgetIssues(namespace: string, usage: Budget, budget: Budget): Issue[] {
  const isNearLimit = (count: Count): boolean =>
    usage[count] >= WARNING_SHARE * budget[count] && usage[count] <= budget[count];
  return COUNTS.filter(isNearLimit).map((count) => {
    const percent = Math.floor((100 * usage[count]) / budget[count]);
    const use = formatUse(count, usage[count], budget[count]);
    const message = `Namespace ${namespace} uses ${percent}% of its budget: ${use}`;
    return { ...warningAt([], message), code: "near-budget" };
  });
}

/** Returns whether every object of a kind counts toward the budget. The others are cluster-scoped, or grow with the number of pods. */
export function isCharged(kind: DatastoreKind): boolean {
  return /^(?:NetworkSet|(?:Staged)?(?:Kubernetes)?NetworkPolicy)$/.test(kind);
}

/** Counts the estimated memory of an unusually large Pod, ServiceAccount, Service or EndpointSlice. Others are free. */
export function memoryChargeOf({ kind, value, facts }: ConvertedItem): Charge | undefined {
  const free = FREE_MEMORY[kind];
  const memory = free === undefined ? 0 : memoryOf(value) + memoryOf(facts) - free;
  return memory > 0 ? { ...NO_CHARGE, memory } : undefined;
}

/** Estimates the bytes that Typha needs to keep a JSON value. */
function memoryOf(value: unknown): number {
  let bytes = BYTES_PER_VALUE + (typeof value === "string" ? value.length : 0);
  if (Array.isArray(value)) for (const entry of value) bytes += memoryOf(entry);
  else if (isObject(value)) for (const key in value) bytes += key.length + memoryOf(value[key]);
  return bytes;
}

/** Counts a converted resource of a kind that {@link isCharged}, without its rollback. */
export function chargeOf(kind: DatastoreKind, resource: Resource): Charge {
  if (kind === "NetworkSet") {
    const { nets, allowedEgressDomains } = (resource.spec ?? {}) as NetworkSetSpec;
    const bytes = jsonBytes([resource.spec, resource.metadata.labels]);
    return { ...NO_CHARGE, rules: allowedEgressDomains?.length || 1, addresses: nets?.length ?? 0, bytes };
  }
  const spec = (
    kind === "StagedKubernetesNetworkPolicy" ? stagedSpec(resource) : (resource.spec ?? {})
  ) as GlobalNetworkPolicySpec;
  const sets = new Set<string>();
  let rules = 0;
  let addresses = 0;
  for (const { source, destination } of [...(spec.ingress ?? []), ...(spec.egress ?? [])]) {
    // Each combination of named source and destination ports can need its own kernel rule.
    rules += (namesIn(source?.ports).length || 1) * (namesIn(destination?.ports).length || 1);
    // A DNS reply is matched against each distinct list, and against each wildcard in it.
    if (destination?.domains) {
      rules += destination.domains.length - 1;
      addSet(sets, destination.domains);
    }
    for (const side of [source ?? {}, destination ?? {}]) {
      addSetsOfSide(sets, side);
      addresses += countAddressesAndPorts(side);
    }
  }
  // The peers of a Kubernetes policy match no NetworkSet.
  const egress = kind.includes("Kubernetes") ? [] : (spec.egress ?? []);
  const setSelectors = egress.filter(
    ({ destination: to }) => to?.selector || to?.notSelector || to?.namespaceSelector,
  ).length;
  return { rules: rules || 1, sets: [...sets], addresses, bytes: jsonBytes(resource.spec), memory: 0, setSelectors };
}

/** Adds the IDs of the kernel sets that a rule's source or destination can need. */
function addSetsOfSide(sets: Set<string>, side: ChargedSide): void {
  const { selector, notSelector, namespaceSelector, serviceAccounts, services } = side;
  const selectors = [selector, notSelector, namespaceSelector, serviceAccounts?.selector];
  const peer = [...selectors, serviceAccounts?.names, services];
  let peerId: string | false = false;
  if (peer.some(Boolean)) {
    const weight = Math.ceil(countConditions(selectors) / CONDITIONS_PER_SET) || 1;
    peerId = addSet(sets, peer, weight);
  }
  for (const nets of [side.nets ?? [], side.notNets ?? []]) {
    if (nets.length > MAX_INLINE_NETS) addSet(sets, nets);
  }
  for (const ports of [side.ports ?? [], side.notPorts ?? []]) {
    const names = namesIn(ports);
    for (const name of names) addSet(sets, [peerId, name]);
    if (ports.length - names.length > 1) addSet(sets, ports);
  }
}

/** Adds a set so that it counts `weight` times, and returns its ID. Equal definitions have equal IDs. */
function addSet(sets: Set<string>, definition: readonly unknown[], weight = 1): string {
  const id = hash("sha1", JSON.stringify(definition), "base64");
  sets.add(id);
  for (let i = 1; i < weight; i++) sets.add(id + i);
  return id;
}

function countAddressesAndPorts({ nets, notNets, ports, notPorts }: EntityRule): number {
  return (nets?.length ?? 0) + (notNets?.length ?? 0) + (ports?.length ?? 0) + (notPorts?.length ?? 0);
}

function stagedSpec(policy: Resource): unknown {
  try {
    return convertKubernetesPolicy(policy).spec;
  } catch {
    // Conversion to v1 fails in the same way, reports the error and drops the rules.
    return {};
  }
}

export function jsonBytes(value: unknown): number {
  return Buffer.byteLength(JSON.stringify(value ?? {}));
}

function namesIn(ports: EntityRule["ports"]): unknown[] {
  return [...new Set(ports?.filter((port) => !isNumericPort(port)))];
}

function countConditions(selectors: readonly (string | undefined)[]): number {
  return selectors.reduce((sum, text) => sum + (text ? text.split(/&&|\|\|/).length : 0), 0);
}
