import { must } from "@bulrush/base";
import type { PodFlow } from "./matrix.ts";
import type { LabNetwork } from "./network.ts";
import type { Prober } from "./prober.ts";
import type { FlowEvaluator } from "./verdicts.ts";

/** A flow with the result that `explain` predicts, and why. */
interface ExplainedFlow extends PodFlow {
  readonly explained: boolean;
  readonly reason: string;
}

/** A flow with its predicted and its observed result. */
export interface ProbedFlow extends ExplainedFlow {
  readonly connects: boolean;
}

export function explainFlows(evaluator: FlowEvaluator, flows: readonly PodFlow[]): ExplainedFlow[] {
  return flows.map((flow) => {
    const { egress, ingress, verdict } = evaluator.explainPodFlow(flow);
    const side = egress?.verdict === "deny" ? egress : (ingress ?? egress);
    return { ...flow, explained: verdict === "allow", reason: side?.why ?? "" };
  });
}

/** Probes the flows with real packets. Throws if the lab lacks a flow's source pod. */
export async function probeFlows(
  { network, prober }: { network: LabNetwork; prober: Prober },
  flows: readonly ExplainedFlow[],
): Promise<ProbedFlow[]> {
  const results = await prober.run(
    flows.map(({ address, explained, from, port, protocol }) => {
      const { namespace } = must(network.pod(from.name), `the pod ${from.name}`);
      return { from: namespace, to: address, protocol, port, expect: explained };
    }),
  );
  return flows.map((flow, i) => ({ ...flow, connects: results[i] === true }));
}
