/**
 * A connection has no recorded domain name if its client resolved the name before the agent saw it, as after an install.
 * Taken at face value, such a connection needs a rule for its address, which goes stale and hides the use of the rule
 * for the name. Drafts and checks therefore give it the name by which the same workload reached the same server.
 */
import { networkOf, type RecordedFlow, workloadIdentity } from "@bulrush/proto/flows";

/** Returns the flows in the same order. Those that gain a name are copies, and all others are the same objects. */
export function withKnownDomains(flows: readonly RecordedFlow[]): RecordedFlow[] {
  const worked = flows.filter((flow) => flow.answered > 0 && flow.decision.verdict === "allow" && !flow.unverified);
  const named = worked.filter((flow) => flow.domain !== undefined && isToOutside(flow));
  const byServer = Map.groupBy(named, serverKey);
  return flows.map((flow) => {
    const lacksName = flow.domain === undefined && flow.decision.verdict === "allow" && isToOutside(flow);
    const byName = lacksName ? byServer.get(serverKey(flow)) : undefined;
    if (byName === undefined) return flow;
    // Such a client has stopped resolving the name, so a rule for the name would deny it.
    const keepsAddress = byName.every(({ lastMs, count }) => flow.firstMs > lastMs && flow.count > count);
    const [domain = ""] = byName.flatMap((each) => each.domain ?? []).sort();
    return keepsAddress ? flow : { ...flow, domain };
  });
}

function isToOutside({ direction, destination, service }: RecordedFlow): boolean {
  return direction === "egress" && destination.kind === "external" && service === undefined;
}

function serverKey({ source, destination, protocol, port }: RecordedFlow): string {
  return `${workloadIdentity(source)} ${networkOf(destination)} ${protocol} ${port}`;
}
