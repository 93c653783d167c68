import type { DataplaneState } from "@bulrush/calc";
import { explainFlow, type Flow, FlowError, type FlowVerdict, type Outcome } from "@bulrush/verdict";
import type { StagedChange, StagedConnections, TrackedFlow } from "@bulrush/dataplane";

/**
 * Maximum number of connections to evaluate against staged policies. Connections that differ only in their source port
 * count once.
 */
const MAX_EVALUATED = 10_000;
/** Number of connections to evaluate before yielding to the event loop. A batch takes a few milliseconds. */
const BATCH_SIZE = 100;

/**
 * Evaluates the conntrack entries of local pods with and without staged policies, and returns the connections whose
 * verdict would change. Entries that involve no local pod are skipped. Awaits `yieldToEventLoop` between batches.
 */
export async function stagedConnections(
  state: DataplaneState,
  tracked: Iterable<TrackedFlow>,
  yieldToEventLoop: () => Promise<void>,
): Promise<StagedConnections> {
  const podOf = new Map<string, string>();
  for (const { id, endpoint } of state.workloadEndpoints.values())
    for (const net of [...endpoint.ipv4_nets, ...endpoint.ipv6_nets]) podOf.set(net.split("/")[0] ?? "", id.workload);
  const seen = new Set<string>();
  const changes: StagedChange[] = [];
  let skipped = 0;
  for (const { original, protocol, reply } of tracked) {
    // Policy applies after DNAT, so use the reply's source: it is the Service backend, not the cluster IP.
    const [from, to, port] = [original.source, reply.source, reply.sourcePort];
    if (!podOf.has(from) && !podOf.has(to)) continue;
    const key = `${from} ${to} ${protocol} ${port ?? ""}`;
    if (seen.has(key)) continue;
    if (seen.size >= MAX_EVALUATED) {
      skipped++;
      continue;
    }
    seen.add(key);
    const verdict = evaluate(state, {
      source: { address: from },
      destination: { address: to },
      protocol,
      ...(port !== undefined && { port }),
    });
    if (verdict?.staged !== undefined && verdict.staged !== verdict.verdict) {
      const [fromPod, toPod] = [podOf.get(from), podOf.get(to)];
      changes.push({
        from,
        to,
        protocol,
        ...(port !== undefined && { port }),
        ...(fromPod !== undefined && { fromPod }),
        ...(toPod !== undefined && { toPod }),
        now: verdict.verdict,
        staged: verdict.staged,
        by: describeDecidingRule(verdict),
      });
    }
    if (seen.size % BATCH_SIZE === 0) await yieldToEventLoop();
  }
  return { evaluated: seen.size, skipped, changes };
}

/** Returns a flow's verdict, or undefined if the flow is invalid, for example because it mixes IP families. */
function evaluate(state: DataplaneState, flow: Flow): FlowVerdict | undefined {
  try {
    return explainFlow(state, flow, { whatIf: true });
  } catch (error) {
    if (error instanceof FlowError) return undefined;
    throw error;
  }
}

function describeDecidingRule({ egress, ingress, staged }: FlowVerdict): string {
  const sides = [egress?.staged, ingress?.staged].filter((side): side is Outcome => side?.verdict === staged);
  const [side] = sides;
  if (side === undefined) return "";
  const rule = side.rule === null ? "" : `, rule ${side.rule}`;
  if (side.policy !== "") return `${side.policy}${rule}`;
  return side.tier === "" ? side.why : `the end of tier ${side.tier}`;
}
