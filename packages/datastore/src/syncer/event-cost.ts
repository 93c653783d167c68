import { type BudgetLedger, type ConvertedItem, isCharged, namespaceOf, type RollbackResource } from "@bulrush/convert";
import type { EndpointSliceResource, GlobalNetworkPolicySpec, NetworkSetSpec } from "@bulrush/model";
import { BURST_COST } from "./fair-queue.ts";

/** Rough CPU times in Typha and one agent, in microseconds. */
const COST = {
  event: 100,
  storedByte: 1 / 64,
  /** Every field of a policy or NetworkSet is validated, even if the object then exceeds the budget. */
  validatedByte: 1 / 4,
  validatedRule: 25,
  sentByte: 1 / 8,
  /** Policies and NetworkSets are programmed into the kernel. */
  programmedByte: 1,
  /** A rule can need an IP set, whose selector is matched against every endpoint. */
  rule: 500,
  /** A rule is programmed again if the domain names that it gets from NetworkSets change. */
  domainsInRule: 120,
  /** An address can join each IP set of its namespace. Few addresses join all of them. */
  addressInSet: 1,
  /** A change of labels is matched against each selector of the namespace. */
  podInSet: 5,
  /** Each pair of an address and a port is a set element, if a rule names the Service. */
  servicePair: 40,
} as const;
/** Most Services are not named by any rule, so the slices that Kubernetes itself writes are charged only by size. */
const FREE_SERVICE_PAIRS = 500;
/** A namespace repays the debt of one event within about ten seconds. */
const MAX_EVENT_COST = 4 * BURST_COST;

/**
 * Estimates the cost of a watch event, for the fair queue.
 *
 * @param updatesCost The {@link agentCost} of all objects that the event changes.
 * @param written The object as it was written, or undefined for a deletion.
 * @param storedBytes The size of that object in the datastore.
 */
export function eventCost(updatesCost: number, written?: ConvertedItem, storedBytes = 0): number {
  const perByte = written !== undefined && isCharged(written.kind) ? COST.validatedByte : COST.storedByte;
  const validation = perByte * storedBytes + COST.validatedRule * countRules(written);
  return Math.min(COST.event + validation + updatesCost, MAX_EVENT_COST);
}

/**
 * Estimates what it costs an agent to add an object or to remove it again.
 *
 * @param sent The object as agents receive it, which is a placeholder if it exceeds the budget.
 * @param sentBytes The size of its updates.
 */
export function agentCost(sent: ConvertedItem, sentBytes: number, ledger: BudgetLedger): number {
  const { kind, value } = sent;
  const namespace = namespaceOf(sent);
  const { nets, allowedEgressDomains } = (value?.spec ?? {}) as NetworkSetSpec;
  const perSet =
    kind === "WorkloadEndpoint" || kind === "Profile" ? COST.podInSet : COST.addressInSet * (nets?.length ?? 0);
  const pairs = kind === "KubernetesEndpointSlice" && value ? countPairs(value) : 0;
  return (
    (isCharged(kind) ? COST.programmedByte : COST.sentByte) * sentBytes +
    COST.rule * countRules(sent) +
    perSet * ledger.setsOf(namespace) +
    (allowedEgressDomains ? COST.domainsInRule * ledger.setSelectorsOf(namespace) : 0) +
    COST.servicePair * Math.max(0, pairs - FREE_SERVICE_PAIRS)
  );
}

/** Counts a policy's rules, including those of the version that an unconfirmed change reverts to. */
function countRules(item: ConvertedItem | undefined): number {
  const value: RollbackResource | undefined = item?.value;
  const specs = [value?.spec, value?.rollback?.previous] as (GlobalNetworkPolicySpec | undefined)[];
  return specs.reduce((sum, spec) => sum + (spec?.ingress?.length ?? 0) + (spec?.egress?.length ?? 0), 0);
}

function countPairs({ endpoints, ports }: EndpointSliceResource): number {
  return (endpoints ?? []).reduce((sum, { addresses }) => sum + (addresses?.length ?? 0), 0) * (ports?.length || 1);
}
