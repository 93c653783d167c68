import type { Comparison, FlowChange } from "@bulrush/analysis/diff";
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
  const unionOf = (field: "incomplete" | "added" | "removed" | "losesDns"): string[] => [
    ...new Set(comparisons.flatMap((it) => it[field])),
  ];
  return {
    changes: mergeChanges(results),
    evaluatedFlows: comparisons.reduce((sum, it) => sum + it.evaluatedFlows, 0),
    incomplete: [...new Set([...incomplete, ...unionOf("incomplete")])],
    endpointClasses: maxOf([0, ...comparisons.map((it) => it.endpointClasses)]),
    trafficClasses: maxOf([0, ...comparisons.map((it) => it.trafficClasses)]),
    members: Object.fromEntries(comparisons.flatMap(({ members }) => Object.entries(members))),
    added: unionOf("added"),
    removed: unionOf("removed"),
    losesDns: unionOf("losesDns"),
  };
}

/** Returns each distinct change. It names its deployments if there are several, or if one is an environment. */
function mergeChanges(results: readonly DeploymentResult[]): FlowChange[] {
  const firstNames = results[0]?.names.join();
  const needsNames = results.some(({ isEnvironment, names }) => isEnvironment || names.join() !== firstNames);
  const occurrences = results.flatMap(({ comparison, names }) => comparison.changes.map((flow) => ({ flow, names })));
  const byFlow = Map.groupBy(occurrences, ({ flow }) => JSON.stringify(flow));
  return [...byFlow.values()].flatMap((group) => {
    const flow = group[0]?.flow;
    if (flow === undefined) return [];
    const deployments = [...new Set(group.flatMap(({ names }) => names))];
    return needsNames ? { ...flow, deployments } : flow;
  });
}
