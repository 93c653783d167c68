import { compareStrings, formatList, pluralize } from "@bulrush/base";
import { BGP_INFO, type BgpReport, isToolClient } from "@bulrush/proto";
import { error, warning } from "./fleet-problem.ts";
import type { FleetProblem, FleetView, PeerState, ClientView } from "@bulrush/proto/admin";

export function isBgpProcess(client: ClientView): boolean {
  return client.syncer === "bgp" && client.info === BGP_INFO && !isToolClient(client);
}

/** Returns the report of each node's `bulrush-bgp`. Of several connections, the newest with a report counts. */
export function bgpReports(states: readonly PeerState[]): Map<string, BgpReport> {
  const processes = states.flatMap(({ clients }) => clients.filter(isBgpProcess));
  processes.sort((a, b) => compareStrings(a.connectedAt, b.connectedAt));
  const reports = new Map<string, BgpReport>();
  for (const { hostname, bgp } of processes) {
    if (bgp !== undefined) reports.set(hostname, bgp);
  }
  return reports;
}

/**
 * Returns the BGP totals and problems of the selected nodes, or undefined if the fleet does not use BGP.
 *
 * @param expected The nodes that must report in BGP mode.
 */
export function assessBgp(
  states: readonly PeerState[],
  expected: readonly string[],
  isSelected: (node: string) => boolean,
): { totals: NonNullable<FleetView["bgp"]>; problems: FleetProblem[] } | undefined {
  const reports = new Map([...bgpReports(states)].filter(([node]) => isSelected(node)));
  const isRequired = states.some(({ requiresBgp }) => requiresBgp);
  if (!isRequired && reports.size === 0) return undefined;
  const missing = isRequired ? expected.filter((node) => !reports.has(node)) : [];
  const totals = { nodes: reports.size, missing: missing.length, sessions: 0, established: 0 };
  for (const { sessionCount, establishedCount } of reports.values()) {
    totals.sessions += sessionCount;
    totals.established += establishedCount;
  }
  const down = [...reports].flatMap(([node, report]) => sessionsDown(node, report));
  return { totals, problems: [...missing.map(missingProcess), ...reportedProblems(reports), ...down] };
}

/**
 * @problem BGPMissing No `bulrush-bgp` process reports from a node. Remedy: Check its pod, and the logs of the
 * containers `bgp` and `bird`.
 */
function missingProcess(node: string): FleetProblem {
  const remedy = "Check the node's bulrush-bgp pod, and the logs of its containers bgp and bird";
  return error("BGPMissing", node, `No bulrush-bgp process reports from node ${node}`, remedy);
}

/**
 * Combines equal problems, because one invalid BGPPeer can affect every node.
 *
 * @problem BGPProblem A node cannot apply some of its BGP configuration. Remedy: Correct the object that the message
 * names, or read the logs of the node's `bulrush-bgp` pod.
 */
function reportedProblems(reports: ReadonlyMap<string, BgpReport>): FleetProblem[] {
  const all = [...reports].flatMap(([node, { problems, problemCount }]) => {
    const omitted = problemCount - problems.length;
    const texts = omitted > 0 ? [...problems, pluralize(omitted, "more problem")] : problems;
    return texts.map((text) => ({ node, text }));
  });
  return [...Map.groupBy(all, ({ text }) => text)].map(([text, group]) => {
    const nodes = group.map(({ node }) => node).sort(compareStrings);
    const message = `On ${nodes.length > 1 ? "nodes" : "node"} ${formatList(nodes)}: ${text}`;
    const remedy = "Correct the object that the message names, or read the logs of the node's bulrush-bgp pod";
    return error("BGPProblem", nodes[0] ?? "", message, remedy);
  });
}

/**
 * @problem BGPSessionDown A BGP session is not established. Remedy: Check that the peer's BGP port is reachable, and
 * that AS numbers and passwords match.
 */
function sessionsDown(node: string, { sessions, sessionCount, establishedCount }: BgpReport): FleetProblem[] {
  if (establishedCount >= sessionCount) return [];
  const down = sessions.filter(({ state }) => state !== "Established");
  const peers = down.map((each) => `${each.address} (${each.source}: ${each.error || each.state})`);
  // Routers and reflectors are usually redundant, but nothing replaces a session of the mesh.
  const isCutOff = establishedCount === 0 || down.some(({ source }) => source === "mesh");
  const share = `${sessionCount - establishedCount} of ${pluralize(sessionCount, "BGP session")}`;
  const message = `Node ${node} has ${share} down: ${formatList(peers, 3)}`;
  const remedy =
    "Check that the peer is running, that its BGP port is reachable, and that AS numbers and passwords match";
  const problem = isCutOff ? error : warning;
  return [problem("BGPSessionDown", node, message, remedy)];
}
