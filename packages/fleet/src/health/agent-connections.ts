/** A replica lists connections, not agents. This module tells which belong to agents, and which report counts. */
import { isToolClient, SHADOW_AGENT_INFO } from "@bulrush/proto";
import type { ClientView } from "@bulrush/proto/admin";

export function isAgent(client: ClientView): boolean {
  return client.syncer === "felix" && !isToolClient(client);
}

export function isEnforcingAgent(client: ClientView): boolean {
  return isAgent(client) && client.info !== SHADOW_AGENT_INFO;
}

export function isPausedAgent({ nodeReport }: Pick<ClientView, "nodeReport">): boolean {
  return nodeReport?.notices?.listed.some(({ kind }) => kind === "EnforcementPaused") === true;
}

export function latestOfEach(groups: ReadonlyMap<string, ClientView[]>): ClientView[] {
  return Array.from(groups.values(), (connections) => connections.reduce(latestReport));
}

/** Prefers a connection on which the agent has reported, and then the newer one. */
function latestReport(a: ClientView, b: ClientView): ClientView {
  const aHasReported = a.appliedSequence !== null;
  const bHasReported = b.appliedSequence !== null;
  if (aHasReported !== bHasReported) return aHasReported ? a : b;
  return a.connectedAt > b.connectedAt ? a : b;
}
