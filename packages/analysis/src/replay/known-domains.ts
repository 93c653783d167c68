/**
 * A connection has no recorded domain name if its client resolved the name before the agent saw it, as after an install.
 * Taken at face value, such a connection needs a rule for its address, which goes stale and hides the use of the rule
 * for the name. Drafts and checks therefore give it the name by which the same workload reached the same server.
 */
import { networkOf, type RecordedFlow, workloadIdentity } from "@bulrush/proto/flows";

/** Returns the flows in the same order. Those that gain a name are copies, and all others are the same objects. */
export function withKnownDomains(flows: readonly RecordedFlow[]): RecordedFlow[] {
  const domains = new Map<string, string>();
  for (const flow of flows) {
    const worked = flow.answered > 0 && flow.decision.verdict === "allow" && !flow.unverified;
    if (flow.domain === undefined || !worked || !isToOutside(flow)) continue;
    const key = serverKey(flow);
    const earlier = domains.get(key);
    // The choice between two names must not depend on the order of the flows.
    if (earlier === undefined || flow.domain < earlier) domains.set(key, flow.domain);
  }
  return flows.map((flow) => {
    const lacksName = flow.domain === undefined && flow.decision.verdict === "allow" && isToOutside(flow);
    const domain = lacksName ? domains.get(serverKey(flow)) : undefined;
    return domain === undefined ? flow : { ...flow, domain };
  });
}

function isToOutside({ direction, destination, service }: RecordedFlow): boolean {
  return direction === "egress" && destination.kind === "external" && service === undefined;
}

function serverKey({ source, destination, protocol, port }: RecordedFlow): string {
  return `${workloadIdentity(source)} ${networkOf(destination)} ${protocol} ${port}`;
}
