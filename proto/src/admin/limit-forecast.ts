import { connectionLimit, type LimitInputs } from "./connection-limit.ts";
import type { LimitForecast, LimitWarning } from "./schemas.ts";

/** A fleet, as it is or as it is planned: nothing is unknown. */
export interface ForecastInputs extends LimitInputs {
  readonly typhas: number;
  readonly nodes: number;
  /** Connections that there are in truth, of all nodes. Default: what the basis takes for granted. */
  readonly connections?: number;
}

/**
 * Works the limit out, as a server does, and says what would come of it without levelling: with it, servers even out
 * below the limit too, but nothing takes the place of room that is not there.
 */
export function forecastLimit(inputs: ForecastInputs): LimitForecast {
  const { typhas, nodes, basis } = inputs;
  const assumed = basis.type === "formula" ? basis.syncerTypes * nodes : (basis.connections ?? 0);
  const connections = inputs.connections ?? assumed;
  const result = connectionLimit(inputs);
  const mean = typhas > 0 ? connections / typhas : null;
  return {
    ...result,
    connections,
    mean,
    ratio: mean === null || mean === 0 ? null : result.limit / mean,
    warnings: warningsOf(inputs, result.limit, connections),
  };
}

function warningsOf(inputs: ForecastInputs, limit: number, connections: number): readonly LimitWarning[] {
  const { typhas, nodes, lower, upper } = inputs;
  const warnings: LimitWarning[] = [];
  const warn = (code: LimitWarning["code"], message: string): void => void warnings.push({ code, message });
  if (nodes === 0) warn("no-nodes", "There are no nodes: the servers may not be allowed to list them");
  if (lower > upper) warn("lower-above-upper", `The lower limit of ${lower} is above the upper limit of ${upper}`);
  if (connections > typhas * upper) {
    const left = connections - typhas * upper;
    warn("rejects", `${left} of ${connections} connections find no server: ${typhas} servers take ${upper} each`);
  } else if (typhas > 1 && connections > typhas * limit) {
    const mean = Math.ceil(connections / typhas);
    warn(
      "drops-healthy",
      `The limit of ${limit} is below the mean of ${mean}: every server would shed healthy streams`,
    );
  } else if (typhas > 1) {
    const without = connectionLimit({ ...inputs, typhas: typhas - 1 }).limit;
    if (connections > (typhas - 1) * without) {
      const mean = Math.ceil(connections / (typhas - 1));
      warn(
        "drops-healthy-without-one",
        `While one server is away the limit is ${without}, below the mean of ${mean} on the ${typhas - 1} others`,
      );
    }
  }
  if (typhas > 1 && connections > 0 && limit >= connections)
    warn("never-balances", `One server may hold all ${connections} connections and is within the limit of ${limit}`);
  return warnings;
}
