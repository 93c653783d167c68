import type { ConnectionLimit, StatusView } from "@bulrush/proto/admin";

/** Inputs of the connection limit. Counts are non-negative integers, or undefined if unknown. */
export interface LimitInputs {
  /** Number of ready Typha replicas, including the local replica. */
  readonly typhas: number | undefined;
  readonly nodes: number | undefined;
  /** Number of stream types that a node opens. */
  readonly syncerTypes: number;
  /** Number of connections to all replicas, if known. It includes those of clients that have no node. */
  readonly connections?: number | undefined;
  /** Minimum connection limit, at least 1. */
  readonly lower: number;
  /** Maximum connection limit, at least 1. */
  readonly upper: number;
  /** False if rebalancing is disabled. Defaults to true. */
  readonly rebalancing?: boolean;
}

/** A replica's allowance relative to its fair share of connections, in tenths: 20% headroom. */
const ALLOWANCE_TENTHS = 12;

/**
 * Returns the number of connections above which a replica sheds clients: its fair share if one replica is down, plus
 * 20%.
 *
 * ```
 *   syncerTypes * (1 + floor(1.2 * nodes / (typhas - 1)))
 * ```
 * If that leaves too little room for `connections`, the formula is applied to the connections instead. The result is
 * clamped to `lower` and `upper`; `upper` wins if they conflict. With a single replica, an unknown count or no
 * rebalancing, the result is `upper`.
 */
export function connectionLimit(inputs: LimitInputs): ConnectionLimit {
  const { typhas, nodes, lower, upper } = inputs;
  if (inputs.rebalancing === false) return { limit: upper, reason: "configured upper limit" };
  if (typhas === undefined || nodes === undefined) return { limit: upper, reason: "error" };
  if (typhas <= 1) return { limit: upper, reason: "lone typha" };
  const candidate = neededLimit({ ...inputs, typhas, nodes }).limit;
  if (Math.max(candidate, lower) > upper) return { limit: upper, reason: "configured upper limit" };
  if (candidate > lower) return { limit: candidate, reason: "fraction+20%" };
  return { limit: lower, reason: "configured lower limit" };
}

/** The result of the formula before the bounds apply, and what it was applied to. */
interface NeededLimit {
  readonly limit: number;
  readonly basis: "nodes" | "connections";
}

/** Applies the formula to the nodes, or to the connections if they need more room. Requires at least two replicas. */
export function neededLimit(inputs: LimitInputs & { readonly typhas: number; readonly nodes: number }): NeededLimit {
  const { typhas, nodes, syncerTypes, connections = 0 } = inputs;
  const otherReplicas = typhas - 1;
  const forNodes = unclampedLimit(syncerTypes, nodes, otherReplicas);
  if (connections <= forNodes * otherReplicas) return { limit: forNodes, basis: "nodes" };
  return { limit: unclampedLimit(1, connections, otherReplicas), basis: "connections" };
}

/** Returns the unclamped limit for `otherReplicas` replicas that remain after one has failed. */
export function unclampedLimit(syncerTypes: number, nodes: number, otherReplicas: number): number {
  return syncerTypes * (1 + Math.floor((ALLOWANCE_TENTHS * nodes) / (10 * otherReplicas)));
}

/** Returns the limit that a replica has in effect. */
export function limitOf({ balance, connections }: Pick<StatusView, "balance" | "connections">): number {
  return balance?.limit ?? connections.limit;
}

/**
 * Returns whether a replica with `own` connections can move one to `peer`. The peer needs room, and at least two
 * connections fewer, so that the move never has to be reversed.
 */
export function canMoveTo(own: number, peer: { readonly streams: number; readonly limit: number }): boolean {
  return peer.streams < peer.limit && own - peer.streams >= 2;
}

/**
 * Tolerated difference in stream counts between replicas, as a fraction of the mean. The goal is to stay within 10%.
 * The tolerance is half of that, because the replicas' load reports are seconds old.
 */
const TOLERANCE = 0.05;
/** From this mean upward, a difference of two connections is within the goal of 10%. */
const MIN_MEAN_FOR_SLACK = 20;
const SLACK_STREAMS = 2;

/** Returns the difference between two replicas' connections that rebalancing below the limit leaves alone. */
export function toleratedDifference(mean: number): number {
  return Math.max(TOLERANCE * mean, mean >= MIN_MEAN_FOR_SLACK ? SLACK_STREAMS : 0);
}
