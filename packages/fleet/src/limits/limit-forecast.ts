import { connectionLimit, type LimitInputs, toleratedDifference } from "./connection-limit.ts";
import { impossibleBounds } from "./limit-settings.ts";
import type { LimitForecast, LimitWarning } from "@bulrush/proto/admin";

/** The size of an actual or planned cluster. Replica and node counts are required. */
export interface ForecastInputs extends LimitInputs {
  readonly typhas: number;
  readonly nodes: number;
  /** Actual number of connections from all nodes to Typha. If omitted, it is `syncerTypes * nodes`. */
  readonly connections?: number;
}

/**
 * Computes the connection limit as Typha does, and returns it with sizing warnings. The warnings assume that
 * ConnectionRebalanceBelowLimit is off. That setting evens out the load but cannot make up for missing capacity.
 */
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
    warnings: findWarnings(inputs, result.limit, connections),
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
    if (!sheds || least >= limit || most - least < 2) return moves;
    counts[0] = least + 1;
    counts[counts.length - 1] = most - 1;
  }
}

function findWarnings(inputs: ForecastInputs, limit: number, connections: number): readonly LimitWarning[] {
  const { typhas, nodes, upper } = inputs;
  const warnings: LimitWarning[] = [];
  const warn = (code: LimitWarning["code"], message: string): void => void warnings.push({ code, message });
  if (nodes === 0) warn("no-nodes", "No nodes found. Check that Typha has RBAC permission to list Nodes");
  const impossible = impossibleBounds(inputs);
  if (impossible !== undefined) warn("lower-above-upper", impossible);
  if (connections > typhas * upper) {
    const rejected = connections - typhas * upper;
    warn(
      "rejects",
      `${rejected} of ${connections} connections would be rejected: ${typhas} replicas accept ${upper} each`,
    );
  } else if (typhas > 1 && connections > typhas * limit) {
    const mean = Math.ceil(connections / typhas);
    warn(
      "drops-healthy",
      `The limit of ${limit} is below the mean of ${mean}: every replica would shed healthy streams`,
    );
  } else if (typhas > 1) {
    const reducedLimit = connectionLimit({ ...inputs, typhas: typhas - 1 }).limit;
    if (connections > (typhas - 1) * reducedLimit) {
      const mean = Math.ceil(connections / (typhas - 1));
      warn(
        "drops-healthy-without-one",
        `With one replica down, the limit is ${reducedLimit}, below the mean of ${mean} on the remaining ${typhas - 1}`,
      );
    }
  }
  if (typhas > 1 && connections > 0 && limit >= connections)
    warn(
      "never-balances",
      `One replica can have all ${connections} connections without exceeding the limit of ${limit}`,
    );
  return warnings;
}
