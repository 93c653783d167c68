import type { NodeReport } from "../sync/reports.ts";

/** Returns the report of an agent that has no pods and no problems, with `fields` replaced. */
export function testReport(fields: Partial<NodeReport> = {}): { nodeReport: NodeReport } {
  const protection = { workloads: 0, problems: [], omitted: 0 };
  return { nodeReport: { flowLogs: false, protection, unprotectedPods: 0, rejected: [], omitted: 0, ...fields } };
}
