import type { DataplaneState } from "@bulrush/calc";
import type { NodeDecision } from "@bulrush/verdict/node";
import type { StagedChange, StagedConnections } from "../../api/host-report.ts";
import type { Resolution } from "../../api/resolution.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { type SurveyedKernel, surveyFlows } from "./survey-flows.ts";

/** Maximum number of distinct connections to evaluate against staged policies. */
const MAX_EVALUATED = 10_000;

/**
 * Evaluates the conntrack entries of local pods and host endpoints with and without staged policies, and returns the
 * connections whose verdict would change. `replaced` has the IDs of the policies that staged policies replace.
 * `kernel` defaults to this network namespace. Rejects if it cannot be read.
 */
export async function stagedConnections(
  state: DataplaneState,
  config: DataplaneConfig,
  replaced: ReadonlySet<string> = new Set(),
  { kernel, resolutions = [] }: { readonly kernel?: SurveyedKernel; readonly resolutions?: readonly Resolution[] } = {},
): Promise<StagedConnections> {
  const changes: StagedChange[] = [];
  // Connections that reach one backend through different addresses or from different ports count once.
  const distinct = new Set<string>();
  const podOf = (address: string): string | undefined => state.endpointsWithAddress(address)[0]?.id.workload;
  const { skipped } = await surveyFlows(
    state,
    config,
    {
      limit: MAX_EVALUATED,
      resolutions,
      includes: ({ original, reply }) =>
        state.hostEndpoints.size > 0 || (podOf(original.source) ?? podOf(reply.source)) !== undefined,
      visit(flow, evaluator) {
        const [now, staged] = [evaluator.evaluate(flow), evaluator.evaluate(flow, replaced)];
        if (now.verdict === "uncertain" || staged.verdict === "uncertain") return false;
        const [from, to, protocol, port] = [
          flow.original.source,
          flow.reply.source,
          flow.protocol,
          flow.reply.sourcePort,
        ];
        const key = `${from} ${to} ${protocol} ${port} ${now.verdict} ${staged.verdict}`;
        const isNew = distinct.size < distinct.add(key).size;
        if (!isNew || now.verdict === staged.verdict) return true;
        const [fromPod, toPod] = [podOf(from), podOf(to)];
        // The verdict changes at the endpoint that denies the connection in one of the two states.
        const denial = (now.verdict === "deny" ? now : staged).decisions.at(-1);
        const decision = staged.decisions.findLast(
          ({ direction, endpoint }) => direction === denial?.direction && endpoint === denial?.endpoint,
        );
        changes.push({
          from,
          to,
          protocol,
          ...(port !== undefined && { port }),
          ...(fromPod !== undefined && { fromPod }),
          ...(toPod !== undefined && { toPod }),
          now: now.verdict,
          staged: staged.verdict,
          by: decision === undefined ? "" : describeRule(decision),
        });
        return true;
      },
    },
    kernel,
  );
  return { evaluated: distinct.size, skipped, changes };
}

function describeRule({ by, policy, rule, tier, why }: NodeDecision): string {
  if (by !== undefined) return by;
  if (policy !== "") return `${policy}, rule ${rule}`;
  return tier === "" ? why : `the end of tier ${tier}`;
}
