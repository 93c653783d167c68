/** Puts the connection limit into words, so that `bulrushctl limits` and the console say the same. */
import { formatList, pluralize } from "@bulrush/base";
import { connectionLimit, neededLimit } from "./connection-limit.ts";
import { boundsOf, type FleetLimits } from "./fleet-limits.ts";
import { type ForecastInputs, forecastLimit, forecastMoves, rejectedWithoutOne } from "./limit-forecast.ts";

/** Returns the calculation of the limit with its numbers, or why the upper bound applies instead. */
export function explainLimit(inputs: ForecastInputs): string {
  const { typhas, nodes, syncerTypes, connections, lower, upper } = inputs;
  if (inputs.rebalancing === false) return "the upper bound, because rebalancing is off";
  if (typhas <= 1) return "the upper bound, because no other replica can take clients";
  const needed = neededLimit(inputs);
  const count = needed.basis === "nodes" ? pluralize(nodes, "node") : `${connections} connections`;
  const share = `1 + floor(1.2 * ${count} / (${typhas} replicas - 1))`;
  const hasMultiplier = needed.basis === "nodes" && syncerTypes > 1;
  const formula = hasMultiplier ? `${syncerTypes} streams per node * (${share})` : share;
  const calculation = `${formula} = ${needed.limit}`;
  const { limit } = connectionLimit(inputs);
  if (limit === needed.limit) return calculation;
  if (limit === upper && limit < needed.limit) return `${calculation}, lowered to the upper bound`;
  return `${calculation}, raised to the ${limit === lower ? "lower" : "upper"} bound`;
}

/** Returns the bounds, and names each ready replica that uses others, for example because its file was not edited. */
export function explainBounds(inputs: ForecastInputs, typhas: FleetLimits["typhas"]): string {
  const exceptions = typhas.flatMap(({ name, report }) => {
    if (!report?.status.ready) return [];
    const { lower, upper } = boundsOf(report.status);
    return lower === inputs.lower && upper === inputs.upper ? [] : `${lower} to ${upper} on ${name}`;
  });
  const bounds = `${inputs.lower} to ${inputs.upper}`;
  if (exceptions.length === 0) return `${bounds}; only the upper bound rejects clients`;
  return `${bounds}, but ${formatList(exceptions)}; the other numbers assume that all replicas use ${bounds}`;
}

/** Returns which rule is moving clients between the replicas, or why none is. */
export function explainMoves({ inputs, status, streams, draining }: FleetLimits): string {
  if (draining > 0) return `a draining replica is handing over ${pluralize(draining, "connection")}`;
  if (status.balance === null) return "nothing, because rebalancing is off";
  if (streams.length < 2) return "nothing, because one replica is ready";
  const { limit } = connectionLimit(inputs);
  const { rebalanceBelowLimit } = status.balance.settings;
  const byLimit = forecastMoves(streams, limit, false);
  const total = forecastMoves(streams, limit, rebalanceBelowLimit);
  if (byLimit > 0 && total > byLimit)
    return `the limit moves ${pluralize(byLimit, "connection")}, and the even spread about ${total - byLimit} more`;
  if (byLimit > 0) return `the limit moves ${pluralize(byLimit, "connection")}`;
  if (total > 0) return `the even spread moves about ${pluralize(total, "connection")}`;
  if (streams.some((count) => count > limit)) return "nothing, because no replica has room";
  if (rebalanceBelowLimit) return "nothing, because the load is even";
  return "nothing, because no replica is over the limit and the even spread is off";
}

/** Returns whether the other replicas can serve every client if one fails, and the numbers that decide it. */
export function explainFailover(inputs: ForecastInputs): { readonly survives: boolean; readonly text: string } {
  const { typhas, upper } = inputs;
  if (typhas < 2) return { survives: false, text: "does not survive the loss of a replica, because there is no other" };
  const { connections } = forecastLimit(inputs);
  const rejected = rejectedWithoutOne(inputs, connections);
  if (rejected > 0) {
    const text = `does not survive the loss of a replica: ${rejected} of ${connections} connections would be rejected`;
    return { survives: false, text };
  }
  const share = Math.ceil(connections / (typhas - 1));
  const text = `survives the loss of a replica: each other one would have ${pluralize(share, "connection")}, and accepts ${upper}`;
  return { survives: true, text };
}
