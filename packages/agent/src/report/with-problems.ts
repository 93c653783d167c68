import type { DataplaneState } from "@bulrush/calc";
import { type Flow, type FlowVerdict, podsOfFlow } from "@bulrush/verdict";
import type { NodeProblem } from "@bulrush/proto";

/** A flow's policy verdict, with any enforcement problems that can make real traffic behave differently. */
export type AgentVerdict = FlowVerdict & { readonly problems?: readonly NodeProblem[] };

const BETWEEN_NODES: ReadonlySet<string> = new Set(["TunnelUnavailable", "StaleNodeAddress"]);

/**
 * Annotates a flow's verdict with the enforcement problems and BlockedPod notices that affect its endpoints or the
 * node. Problems between nodes are omitted for a flow between local pods.
 */
export function withProblems(
  verdict: FlowVerdict,
  state: DataplaneState,
  flow: Flow,
  all: readonly NodeProblem[],
): AgentVerdict {
  const pods = podsOfFlow(state, flow);
  const problems = all.filter(({ kind, subject }) => {
    if (kind === "UnprotectedPod" || kind === "BlockedPod") return pods.includes(subject);
    if (kind === "UnmatchedHostEndpoint")
      return verdict.hosts?.some(({ endpoint }) => endpoint.endsWith(`/${subject}`));
    return !BETWEEN_NODES.has(kind) || pods.length < 2;
  });
  return problems.length === 0 ? verdict : { ...verdict, problems };
}
