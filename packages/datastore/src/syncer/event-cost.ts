import { isCharged } from "@bulrush/convert";
import type { DatastoreKind, EndpointSliceResource, GlobalNetworkPolicySpec, NetworkSetSpec } from "@bulrush/model";
import type { Item } from "../api/driver.ts";
import { BURST_COST } from "./fair-queue.ts";

/** Rough CPU times in Typha and one agent, in microseconds. */
const COST = {
  event: 100,
  storedByte: 1 / 64,
  /** Every field of a policy or NetworkSet is validated, even if the object then exceeds the budget. */
  validatedByte: 1 / 4,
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
/** The longest that one event can delay the later events of its namespace is about ten seconds. */
const MAX_EVENT_COST = 4 * BURST_COST;

interface Work {
  readonly kind: DatastoreKind;
  /** Absent for a deletion. */
  readonly item?: Item;
  /** The size of the object that was validated. */
  readonly storedBytes?: number;
  /** The size of the resulting updates, including those of the objects that started or stopped fitting the budget. */
  readonly sentBytes: number;
  /** The number of IP sets that the policies of the namespace use. */
  readonly sets?: number;
  /** The number of the namespace's rules that may get the domain names of its NetworkSets. */
  readonly setSelectors?: number;
}

/** Estimates the cost of a watch event, for the fair queue. */
export function eventCost({ kind, item, storedBytes = 0, sentBytes, sets = 0, setSelectors = 0 }: Work): number {
  const { ingress, egress, nets, allowedEgressDomains } = (item?.value?.spec ?? {}) as GlobalNetworkPolicySpec &
    NetworkSetSpec;
  const perSet =
    kind === "WorkloadEndpoint" || kind === "Profile" ? COST.podInSet : COST.addressInSet * (nets?.length ?? 0);
  const pairs = kind === "KubernetesEndpointSlice" && item?.value ? countPairs(item.value) : 0;
  const cost =
    COST.event +
    (isCharged(kind) ? COST.validatedByte : COST.storedByte) * storedBytes +
    (isCharged(kind) ? COST.programmedByte : COST.sentByte) * sentBytes +
    COST.rule * ((ingress?.length ?? 0) + (egress?.length ?? 0)) +
    perSet * sets +
    (allowedEgressDomains ? COST.domainsInRule * setSelectors : 0) +
    COST.servicePair * Math.max(0, pairs - FREE_SERVICE_PAIRS);
  return Math.min(cost, MAX_EVENT_COST);
}

function countPairs({ endpoints, ports }: EndpointSliceResource): number {
  return (endpoints ?? []).reduce((sum, { addresses }) => sum + (addresses?.length ?? 0), 0) * (ports?.length || 1);
}
