import { type ForecastInputs, forecastLimit } from "@bulrush/fleet";
import type { Series } from "./series.ts";

const STEPS = 100;

/**
 * Returns the limit and the mean load of a replica for up to `maxNodes` nodes, with all replicas and, if there are
 * several, with one lost. The number of connections per node stays as it is in `inputs`.
 */
export function forecastSeries(inputs: ForecastInputs, maxNodes: number): readonly Series[] {
  const perNode = inputs.nodes === 0 ? 1 : forecastLimit(inputs).connections / inputs.nodes;
  const nodeCounts = new Set(Array.from({ length: STEPS + 1 }, (_, i) => Math.round((i * maxNodes) / STEPS)));
  const pair = (typhas: number, suffix: string, color: Series["color"]): Series[] => {
    const forecasts = [...nodeCounts].map((nodes) => {
      const connections = Math.round(perNode * nodes);
      return { x: nodes, ...forecastLimit({ ...inputs, typhas, nodes, connections }) };
    });
    return [
      { name: `Load${suffix}`, color, style: "line", points: forecasts.map(({ x, mean }) => ({ x, y: mean ?? 0 })) },
      { name: `Limit${suffix}`, color, style: "limit", points: forecasts.map(({ x, limit }) => ({ x, y: limit })) },
    ];
  };
  return [
    ...pair(inputs.typhas, "", "series-0"),
    ...(inputs.typhas > 1 ? pair(inputs.typhas - 1, " with one Typha lost", "series-2") : []),
  ];
}
