import { neededLimit } from "./connection-limit.ts";
import type { ForecastInputs } from "./limit-forecast.ts";
import { replicaCount } from "./replica-count.ts";

/** Replicas and bounds with which the remaining replicas can serve every connection if one fails. */
export interface Sizing {
  readonly typhas: number;
  readonly lower: number;
  readonly upper: number;
  /** The Helm values that differ from the inputs, by path. Empty if nothing needs to change. */
  readonly helmValues: Readonly<Record<string, number>>;
}

/**
 * Recommends a sizing that keeps each input if it is sufficient. The replicas are at least those of the chart's
 * `typha.replicas: auto`. Returns undefined for fewer than two nodes, because each replica needs its own node.
 * If Typha `scalesItself`, the Helm values have no replica count, which would turn that off.
 */
export function recommendSizing(inputs: ForecastInputs, scalesItself = false): Sizing | undefined {
  const { nodes } = inputs;
  if (nodes < 2) return undefined;
  const typhas = Math.max(inputs.typhas, replicaCount(nodes));
  const upper = Math.max(inputs.upper, neededLimit({ ...inputs, typhas }).limit);
  const lower = Math.min(upper, inputs.lower);
  const helmValues = {
    ...(typhas !== inputs.typhas && !scalesItself && { "typha.replicas": typhas }),
    ...(lower !== inputs.lower && { "typha.connectionLimit.lower": lower }),
    ...(upper !== inputs.upper && { "typha.connectionLimit.upper": upper }),
  };
  return { typhas, lower, upper, helmValues };
}
