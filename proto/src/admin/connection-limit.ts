import type { ConnectionLimit } from "./schemas.ts";

/** Inputs of the connection limit. Counts are non-negative integers, or undefined if unknown. */
export interface LimitInputs {
  /** Number of ready Typha replicas, including the local replica. */
  readonly typhas: number | undefined;
  readonly nodes: number | undefined;
  readonly basis: LimitBasis;
  /** Minimum connection limit, at least 1. */
  readonly lower: number;
  /** Maximum connection limit, at least 1. */
  readonly upper: number;
}

/** The method for estimating the number of connections per node. */
export type LimitBasis =
  /** Assumes that every node opens one connection per syncer type. */
  | { readonly type: "formula"; readonly syncerTypes: number }
  /**
   * Derives the limit from the current number of connections to all Typha replicas. `connections` is undefined if a
   * replica did not report its load.
   */
  | { readonly type: "observed"; readonly connections: number | undefined };

/** A replica's allowance relative to its fair share of connections, in tenths: 20% headroom. */
const ALLOWANCE_TENTHS = 12;

/**
 * Returns the number of connections above which a replica sheds clients: its fair share if one replica is down, plus
 * 20%.
 *
 * ```
 *   connections per node * (1 + floor(1.2 * nodes / (typhas - 1)))
 * ```
 * The result is clamped to `lower` and `upper`; `upper` wins if they conflict. With a single replica or an unknown
 * count, the result is `upper`.
 */
export function connectionLimit({ typhas, nodes, basis, lower, upper }: LimitInputs): ConnectionLimit {
  if (typhas === undefined || nodes === undefined) return { limit: upper, reason: "error" };
  if (basis.type === "observed" && basis.connections === undefined) return { limit: upper, reason: "error" };
  if (typhas <= 1) return { limit: upper, reason: "lone typha" };
  const candidate = unclampedLimit(basis, nodes, typhas - 1);
  const [limit, reason]: readonly [number, ConnectionLimit["reason"]] =
    candidate > lower ? [candidate, "fraction+20%"] : [lower, "configured lower limit"];
  return limit > upper ? { limit: upper, reason: "configured upper limit" } : { limit, reason };
}

function unclampedLimit(basis: LimitBasis, nodes: number, otherReplicas: number): number {
  const share = (count: number): number => Math.floor((ALLOWANCE_TENTHS * count) / (10 * otherReplicas));
  if (basis.type === "formula") return basis.syncerTypes * (1 + share(nodes));
  // Compute the connection limit from the observed mean of connections per node, which may be fractional.
  const { connections = 0 } = basis;
  return Math.ceil(connections / Math.max(1, nodes)) + share(connections);
}
