import type { DataplaneState } from "@bulrush/calc";
import { type Flow, type FlowVerdict, resolveFlow } from "@bulrush/explain";
import type { ProtectionProblem } from "@bulrush/dataplane";

/** A flow's policy verdict, with any enforcement problems that can make real traffic behave differently. */
export type AgentVerdict = FlowVerdict & { readonly problems?: readonly ProtectionProblem[] };

const BETWEEN_NODES: ReadonlySet<ProtectionProblem["kind"]> = new Set(["TunnelUnavailable", "StaleNodeAddress"]);

/**
 * Annotates a flow's verdict with the enforcement problems that affect its pods or the node. Problems between nodes
 * are omitted for a flow between local pods.
 */
export function withProblems(
  verdict: FlowVerdict,
  state: DataplaneState,
  flow: Flow,
  all: readonly ProtectionProblem[],
): AgentVerdict {
  const { source, destination } = resolveFlow(state, flow);
  const pods = [source, destination].flatMap(({ workload }) => workload?.id.workload ?? []);
  const problems = all.filter(({ kind, subject }) =>
    kind === "UnprotectedPod" ? pods.includes(subject) : !BETWEEN_NODES.has(kind) || pods.length < 2,
  );
  return problems.length === 0 ? verdict : { ...verdict, problems };
}
