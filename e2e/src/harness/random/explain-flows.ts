import type { FlowVerdict } from "@bulrush/verdict";
import type { Update } from "@bulrush/model";
import { ECHO_REQUEST } from "../lab/icmp-packet.ts";
import { FlowEvaluator } from "../lab/verdicts.ts";
import type { RandomFlow } from "./random-flows.ts";

/** Returns a new evaluator loaded with `updates`, so that its verdicts cannot depend on earlier incremental updates. */
export function createEvaluator(updates: readonly Update[]): FlowEvaluator {
  const evaluator = new FlowEvaluator();
  evaluator.update(updates);
  return evaluator;
}

export function explainRandomFlow(evaluator: FlowEvaluator, flow: RandomFlow): FlowVerdict {
  return evaluator.explain({
    source: { workload: flow.from },
    destination: { workload: flow.to },
    protocol: flow.protocol,
    ipVersion: flow.family,
    ...(flow.protocol === "ICMP" ? { icmp: { type: ECHO_REQUEST[flow.family], code: 0 } } : { port: flow.port }),
    ...(flow.sourcePort === undefined ? {} : { sourcePort: flow.sourcePort }),
  });
}
