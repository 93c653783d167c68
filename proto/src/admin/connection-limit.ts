import type { ConnectionLimit } from "./schemas.ts";

/** Inputs of the connection limit. Counts are non-negative integers, or undefined if unknown. */
export interface LimitInputs {
  /** Number of ready Typha replicas, including the local replica. */
  readonly typhas: number | undefined;
  readonly nodes: number | undefined;
  /** Number of stream types that a node opens. */
  readonly syncerTypes: number;
  /** Minimum connection limit, at least 1. */
  readonly lower: number;
  /** Maximum connection limit, at least 1. */
  readonly upper: number;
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
 * The result is clamped to `lower` and `upper`; `upper` wins if they conflict. With a single replica or an unknown
 * count, the result is `upper`.
 */
export function connectionLimit({ typhas, nodes, syncerTypes, lower, upper }: LimitInputs): ConnectionLimit {
  if (typhas === undefined || nodes === undefined) return { limit: upper, reason: "error" };
  if (typhas <= 1) return { limit: upper, reason: "lone typha" };
  const candidate = unclampedLimit(syncerTypes, nodes, typhas - 1);
  const [limit, reason]: readonly [number, ConnectionLimit["reason"]] =
    candidate > lower ? [candidate, "fraction+20%"] : [lower, "configured lower limit"];
  return limit > upper ? { limit: upper, reason: "configured upper limit" } : { limit, reason };
}

/** Returns the unclamped limit for `otherReplicas` replicas that remain after one has failed. */
export function unclampedLimit(syncerTypes: number, nodes: number, otherReplicas: number): number {
  return syncerTypes * (1 + Math.floor((ALLOWANCE_TENTHS * nodes) / (10 * otherReplicas)));
}
