import { canMoveTo, toleratedDifference } from "@bulrush/fleet";

/** Stream counts by syncer type. A missing type has no streams. */
export type TypeCounts = ReadonlyMap<string, number>;

/** The last known load of another Typha replica. */
export interface KnownPeer {
  /** The replica's sync address as `host:port`. */
  readonly address: string;
  /** Streams that the replica last reported, plus clients redirected to it since. */
  readonly streams: number;
  /** The replica's stream counts by syncer type. */
  readonly types: TypeCounts;
  /** The replica's connection limit. */
  readonly limit: number;
}

export interface ShedInputs {
  /** Number of client connections to this Typha replica. */
  readonly own: number;
  /** The local replica's stream counts by syncer type. */
  readonly ownTypes: TypeCounts;
  /** The local replica's connection limit. */
  readonly limit: number;
  /** The other replicas that accept clients and whose load is known. */
  readonly peers: readonly KnownPeer[];
  /** Whether to shed connections to less loaded replicas even below the connection limit. */
  readonly rebalanceBelowLimit: boolean;
  /**
   * Random offset in [0, 1) for rounding the number of connections to shed, redrawn after each load poll. Replicas shed
   * concurrently, so always rounding in the same direction would move too many or too few connections.
   */
  readonly rounding: number;
}

/** The rule that moves a client: the connection limit, or the even spread. It is a metric label, and appears in the audit trail. */
export type ShedReason = "limit" | "imbalance";

export type ShedPlan =
  /** No connection is shed. `stuck` means that the replica is over its limit but no peer has capacity. */
  | { readonly type: "idle"; readonly stuck: boolean }
  | {
      readonly type: "shed";
      readonly reason: ShedReason;
      /** Syncer type of the clients to disconnect. Undefined (any type) if `ownTypes` is empty. */
      readonly syncer: string | undefined;
      /** Number of client streams to move to other replicas, at least 1. */
      readonly surplus: number;
      readonly targets: readonly ShedTarget[];
    };

/** A Typha replica that can accept the clients that this replica disconnects to rebalance load. */
export interface ShedTarget {
  readonly address: string;
  /** Number of client streams that should move to this Typha replica. Always positive. */
  readonly weight: number;
}

/**
 * Decides whether to shed streams, of which syncer type, and to which replicas. A target must have capacity and at
 * least two streams fewer (of that type or in total), so that a move never needs to be reversed.
 *
 * ```
 *  over the limit, a peer has capacity ---> shed to the peers with capacity
 *  over the limit, no peer has capacity --> idle and stuck (the limit is too low for the cluster)
 *  one syncer type is imbalanced ---------> shed that type to the peers below its mean
 *  the totals are imbalanced -------------> shed a type of which the target has fewer
 * ```
 * The last two cases require `rebalanceBelowLimit`. Types are balanced separately because their costs differ widely.
 * Totals are balanced too, because small differences per type add up.
 */
export function planShed(inputs: ShedInputs): ShedPlan {
  const { own, limit, rebalanceBelowLimit } = inputs;
  if (own > limit) {
    const candidates = inputs.peers.filter((peer) => canMoveTo(own, peer));
    if (candidates.length === 0) return { type: "idle", stuck: true };
    const targets = candidates.map((peer) => ({
      address: peer.address,
      weight: Math.min(peer.limit - peer.streams, (own - peer.streams) / 2),
    }));
    return { type: "shed", reason: "limit", syncer: typesBySurplus(inputs)[0], surplus: own - limit, targets };
  }
  if (!rebalanceBelowLimit) return { type: "idle", stuck: false };
  return balanceByType(inputs) ?? balanceTotals(inputs) ?? { type: "idle", stuck: false };
}

/**
 * Plans to move client streams to other replicas, for the syncer type of which this replica has the largest surplus.
 * Returns undefined if every type is balanced.
 */
function balanceByType(inputs: ShedInputs): ShedPlan | undefined {
  let plan: (ShedPlan & { readonly type: "shed" }) | undefined;
  for (const [syncer, own] of inputs.ownTypes) {
    const imbalance = findImbalance(own, countsOf(inputs.peers, syncer), inputs);
    if (imbalance !== undefined && imbalance.surplus > (plan?.surplus ?? 0))
      plan = { type: "shed", reason: "imbalance", syncer, ...imbalance };
  }
  return plan;
}

/**
 * Plans how to shed clients so that all Typha replicas have similar connection totals, across all syncer types. Returns
 * undefined if the totals are already balanced.
 */
function balanceTotals(inputs: ShedInputs): ShedPlan | undefined {
  const imbalance = findImbalance(
    inputs.own,
    inputs.peers.map(({ streams }) => streams),
    inputs,
  );
  if (imbalance === undefined) return undefined;
  // Keep each syncer type balanced: move its connections only to replicas that have fewer connections of that type. A
  // replica with fewer connections in total always has fewer of at least one type.
  for (const syncer of typesBySurplus(inputs)) {
    const own = inputs.ownTypes.get(syncer) ?? 0;
    const fewer = new Set(
      inputs.peers.filter(({ types }) => (types.get(syncer) ?? 0) < own).map(({ address }) => address),
    );
    const targets = imbalance.targets.filter(({ address }) => fewer.has(address));
    if (targets.length > 0) return { type: "shed", reason: "imbalance", syncer, surplus: imbalance.surplus, targets };
  }
  return undefined;
}

/**
 * Returns how many streams the local replica has above the mean, and the peers that can take them. Returns undefined if
 * the replicas are balanced. `counts` has each peer's stream count.
 */
function findImbalance(
  own: number,
  counts: readonly number[],
  { peers, rounding }: ShedInputs,
): { readonly surplus: number; readonly targets: readonly ShedTarget[] } | undefined {
  const mean = counts.reduce((sum, count) => sum + count, own) / (counts.length + 1);
  const surplus = Math.ceil(own - mean - rounding);
  let least = Number.POSITIVE_INFINITY;
  const targets: ShedTarget[] = [];
  for (const [index, { address, streams, limit }] of peers.entries()) {
    const count = counts[index] ?? 0;
    if (streams >= limit || own - count < 2) continue;
    least = Math.min(least, count);
    if (count < mean) targets.push({ address, weight: Math.min(limit - streams, mean - count) });
  }
  const isUneven = own - least > toleratedDifference(mean);
  return isUneven && surplus >= 1 && targets.length > 0 ? { surplus, targets } : undefined;
}

/**
 * Sorts the syncer types by how far this Typha's connection count exceeds the average of all replicas, largest excess
 * first.
 */
function typesBySurplus({ ownTypes, peers }: ShedInputs): readonly string[] {
  const found: { readonly syncer: string; readonly above: number }[] = [];
  for (const [syncer, own] of ownTypes) {
    const counts = countsOf(peers, syncer);
    found.push({ syncer, above: own - counts.reduce((sum, count) => sum + count, own) / (counts.length + 1) });
  }
  return found.toSorted((a, b) => b.above - a.above).map(({ syncer }) => syncer);
}

/** Returns each peer's stream count for one syncer type. */
function countsOf(peers: readonly KnownPeer[], syncer: string): readonly number[] {
  return peers.map(({ types }) => types.get(syncer) ?? 0);
}

/**
 * Picks up to `count` addresses by weighted random sampling without replacement. `random` returns a number in [0, 1).
 */
export function pickTargets(targets: readonly ShedTarget[], count: number, random: () => number): readonly string[] {
  const remaining = [...targets];
  const picked: string[] = [];
  while (picked.length < count && remaining.length > 0) {
    let sample = random() * remaining.reduce((sum, { weight }) => sum + weight, 0);
    const index = remaining.findIndex(({ weight }) => (sample -= weight) < 0);
    // Floating-point error can make the weighted random choice miss every replica. Index -1 then takes the last one.
    for (const { address } of remaining.splice(index, 1)) picked.push(address);
  }
  return picked;
}
