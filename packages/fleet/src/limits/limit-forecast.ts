import { canMoveTo, connectionLimit, type LimitInputs, toleratedDifference } from "./connection-limit.ts";
import { impossibleBounds } from "./limit-settings.ts";
import type { LimitForecast, LimitWarning } from "@bulrush/proto/admin";

/** The size of an actual or planned cluster. Replica and node counts are required. */
export interface ForecastInputs extends LimitInputs {
  readonly typhas: number;
  readonly nodes: number;
  /** Actual number of connections from all nodes to Typha. If omitted, it is `syncerTypes * nodes`. */
  readonly connections?: number;
}

/** Computes the connection limit as Typha does, and warns if the upper bound would reject clients. */
export function forecastLimit(inputs: ForecastInputs): LimitForecast {
  const { typhas, nodes, syncerTypes } = inputs;
  const connections = inputs.connections ?? syncerTypes * nodes;
  const result = connectionLimit(inputs);
  const mean = typhas > 0 ? connections / typhas : null;
  return {
    ...result,
    connections,
    mean,
    ratio: mean === null || mean === 0 ? null : result.limit / mean,
    warnings: findWarnings(inputs, connections),
  };
}

/**
 * Returns how many connections move if replicas with `streams` connections get `limit`. The result is exact without
 * `rebalanceBelowLimit`. With it, the replicas may stop a few moves earlier or later.
 */
export function forecastMoves(streams: readonly number[], limit: number, rebalanceBelowLimit: boolean): number {
  const counts = [...streams];
  const mean = counts.reduce((sum, count) => sum + count, 0) / counts.length;
  for (let moves = 0; ; moves++) {
    counts.sort((a, b) => a - b);
    const least = counts[0] ?? 0;
    const most = counts.at(-1) ?? 0;
    const sheds = most > limit || (rebalanceBelowLimit && most - least > toleratedDifference(mean));
    if (!sheds || !canMoveTo(most, { streams: least, limit })) return moves;
    counts[0] = least + 1;
    counts[counts.length - 1] = most - 1;
  }
}

/** Returns how many of `connections` the upper bound rejects with one replica down, or on the only replica. */
export function rejectedWithoutOne(
  { typhas, upper }: Pick<ForecastInputs, "typhas" | "upper">,
  connections: number,
): number {
  const remaining = Math.max(1, typhas - 1);
  return Math.max(0, connections - remaining * upper);
}

function findWarnings(inputs: ForecastInputs, connections: number): readonly LimitWarning[] {
  const { typhas, upper } = inputs;
  const warnings: LimitWarning[] = [];
  const impossible = impossibleBounds(inputs);
  if (impossible !== undefined) warnings.push({ code: "lower-above-upper", message: impossible });
  const rejected = connections - typhas * upper;
  const rejectedAfterLoss = rejectedWithoutOne(inputs, connections);
  if (rejected > 0) {
    const message = `${rejected} of ${connections} connections would be rejected: ${typhas} replicas accept ${upper} each`;
    warnings.push({ code: "rejects", message });
  } else if (rejectedAfterLoss > 0) {
    const message = `With one replica down, ${rejectedAfterLoss} of ${connections} connections would be rejected`;
    warnings.push({ code: "drops-healthy-without-one", message });
  }
  return warnings;
}
