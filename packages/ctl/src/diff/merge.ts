import type { Comparison } from "@bulrush/analysis/diff";
import type { Deployment } from "@bulrush/analysis/repository";
import { maxOf } from "@bulrush/base";

export interface DeploymentResult extends Pick<Deployment, "names" | "isEnvironment"> {
  /** Deployments with the same resources share one object. */
  readonly comparison: Comparison;
}

/**
 * Merges the comparisons of several deployments. Each change is listed once, with every deployment that has it.
 *
 * @param incomplete Further reasons why the result is incomplete.
 */
export function mergeResults(results: readonly DeploymentResult[], incomplete: readonly string[]): Comparison {
  const comparisons = [...new Set(results.map(({ comparison }) => comparison))];
  const all = (field: "incomplete" | "added" | "removed" | "losesDns"): string[] => [
    ...new Set(comparisons.flatMap((it) => it[field])),
  ];
  const needsNames = results.some((it) => it.isEnvironment || it.names.join() !== results[0]?.names.join());
  const found = results.flatMap(({ comparison, names }) => comparison.changes.map((flow) => ({ flow, names })));
  const byFlow = Map.groupBy(found, ({ flow }) => JSON.stringify(flow));
  return {
    changes: [...byFlow.values()].flatMap((same) => {
      const deployments = [...new Set(same.flatMap(({ names }) => names))];
      return same.slice(0, 1).map(({ flow }) => (needsNames ? { ...flow, deployments } : flow));
    }),
    evaluatedFlows: comparisons.reduce((sum, it) => sum + it.evaluatedFlows, 0),
    incomplete: [...new Set([...incomplete, ...all("incomplete")])],
    endpointClasses: maxOf([0, ...comparisons.map((it) => it.endpointClasses)]),
    trafficClasses: maxOf([0, ...comparisons.map((it) => it.trafficClasses)]),
    members: Object.fromEntries(comparisons.flatMap(({ members }) => Object.entries(members))),
    added: all("added"),
    removed: all("removed"),
    losesDns: all("losesDns"),
  };
}
