import { isCharged } from "@bulrush/convert";
import type { DatastoreKind, GlobalNetworkPolicySpec, NetworkSetSpec } from "@bulrush/model";
import type { Item } from "../api/driver.ts";
import { BURST_COST } from "./fair-queue.ts";

/** Rough CPU times in Typha and one agent, in microseconds. */
const COST = {
  event: 100,
  storedByte: 1 / 64,
  sentByte: 1 / 8,
  /** Policies and NetworkSets are programmed into the kernel. */
  programmedByte: 1,
  /** A rule can need an IP set, whose selector is matched against every endpoint. */
  rule: 500,
  /** An address can join each IP set of its namespace. Few addresses join all of them. */
  addressInSet: 1,
} as const;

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
}

/** Estimates the cost of a watch event, for the fair queue. No event costs more than a namespace's whole burst. */
export function eventCost({ kind, item, storedBytes = 0, sentBytes, sets = 0 }: Work): number {
  const { ingress, egress, nets } = (item?.value?.spec ?? {}) as GlobalNetworkPolicySpec & NetworkSetSpec;
  const addresses = kind === "WorkloadEndpoint" || kind === "Profile" ? 1 : (nets?.length ?? 0);
  const cost =
    COST.event +
    COST.storedByte * storedBytes +
    (isCharged(kind) ? COST.programmedByte : COST.sentByte) * sentBytes +
    COST.rule * ((ingress?.length ?? 0) + (egress?.length ?? 0)) +
    COST.addressInSet * addresses * sets;
  return Math.min(cost, BURST_COST);
}
