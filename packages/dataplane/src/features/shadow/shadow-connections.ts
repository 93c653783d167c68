import { formatList, joinHostPort } from "@bulrush/base";
import type { DataplaneState } from "@bulrush/calc";
import { isStaged, policyIdText } from "@bulrush/calc/id-text";
import type { ConntrackFlow } from "@bulrush/netlink";
import { type NodeDecision, ruleLabel } from "@bulrush/verdict/node";
import type { DeniedConnection, ShadowReport } from "../../api/shadow-report.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { shortPolicyId } from "../policy/render/names.ts";
import { surveyFlows } from "./survey-flows.ts";

/** Maximum number of distinct connections that one report evaluates. */
const MAX_EVALUATED = 100_000;
/** Maximum number of denied connections that one report lists. */
const MAX_LISTED = 1000;
/** Maximum number of policies named for a deny at the end of a tier. */
const MAX_NAMES = 5;

/**
 * Returns the connections in this network namespace's conntrack table that the policy in `state` would deny. Only reads
 * from the kernel. Rejects if a netlink request fails.
 */
export async function shadowConnections(
  state: DataplaneState,
  config: DataplaneConfig,
  limits: { readonly evaluated: number; readonly listed: number } = { evaluated: MAX_EVALUATED, listed: MAX_LISTED },
): Promise<ShadowReport> {
  const denied: DeniedConnection[] = [];
  let omitted = 0;
  const counts = await surveyFlows(state, config, {
    limit: limits.evaluated,
    visit(flow, evaluator) {
      const result = evaluator.evaluate(flow);
      const decision = result.verdict === "deny" ? result.decisions.at(-1) : undefined;
      if (decision === undefined) return result.verdict === "allow";
      const [fromName, toName] = [flow.original, flow.reply].map(({ source }) => {
        const owner = evaluator.ownerOf(source);
        return owner === "host" ? `node:${config.FelixHostname}` : owner?.id.workload;
      });
      const { direction, endpoint } = decision;
      const names = { ...(fromName && { fromName }), ...(toName && { toName }), ...(endpoint && { endpoint }) };
      if (denied.length >= limits.listed) omitted++;
      else
        denied.push({ ...describeFlow(flow), ...names, ...(direction && { direction }), by: describeRule(decision) });
      return true;
    },
  });
  return { ...counts, denied, omitted };
}

function describeFlow({ original, protocol, reply }: ConntrackFlow): Omit<DeniedConnection, "by"> {
  const { destination, destinationPort } = original;
  const via = destinationPort === undefined ? destination : joinHostPort(destination, destinationPort);
  return {
    from: original.source,
    to: reply.source,
    protocol,
    ...(reply.sourcePort !== undefined && { port: reply.sourcePort }),
    ...((destination !== reply.source || destinationPort !== reply.sourcePort) && { via }),
  };
}

function describeRule({ by, direction, policy, rule, tier, tiers, why }: NodeDecision): string {
  if (by !== undefined || direction === undefined) return by ?? why;
  const ids = tiers?.find(({ name }) => name === tier)?.[`${direction}_policies`].filter((id) => !isStaged(id)) ?? [];
  const id = ids.find((candidate) => policyIdText(candidate) === policy);
  if (rule !== null)
    return `${id === undefined ? policy.replace("/", " ") : shortPolicyId(id)} ${ruleLabel(direction, rule)}`;
  if (tier === "") return "no policy or profile allows it";
  return `end of tier ${tier} (${formatList(ids.map(shortPolicyId), MAX_NAMES)})`;
}
