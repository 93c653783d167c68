import { compareStrings } from "@bulrush/base";
import { SHADOW_AGENT_INFO } from "@bulrush/proto";
import { isBgpProcess } from "./assess-bgp.ts";
import type { FleetView, PeerState, ClientView } from "@bulrush/proto/admin";

type VersionCount = FleetView["usage"]["versions"][number];

/** The most versions listed for one program. Clients choose their version text, so the list needs a bound. */
const MAX_VERSIONS = 10;

/** Returns the usage report: cluster size, versions and features in use. It is only displayed, and never sent elsewhere. */
export function usageOf(states: readonly PeerState[], agents: readonly ClientView[]): FleetView["usage"] {
  const stored = states.find(({ usage }) => usage !== undefined)?.usage;
  const bgp = states.flatMap(({ clients }) => clients.filter(isBgpProcess));
  const features = [...(stored?.features ?? [])];
  if (bgp.length > 0) features.push("BGP");
  if (agents.some(({ nodeReport }) => nodeReport?.flowLogs)) features.push("flow record");
  if (agents.some(({ info }) => info === SHADOW_AGENT_INFO)) features.push("shadow mode");
  features.sort((a, b) => compareStrings(a.toLowerCase(), b.toLowerCase()));

  const typhas = states.map(({ report }) => report.status);
  const versions = [
    ...countVersions("typha", typhas),
    ...countVersions("agent", onePerNode(agents)),
    ...countVersions("bgp", onePerNode(bgp)),
  ];
  return { size: stored?.size ?? null, versions, features };
}

function onePerNode(clients: readonly ClientView[]): Iterable<ClientView> {
  const byNode = new Map(clients.map((client) => [client.hostname, client]));
  return byNode.values();
}

/** Returns a program's versions, the most common first. */
function countVersions(program: string, processes: Iterable<{ readonly version?: string }>): VersionCount[] {
  const byVersion = Map.groupBy(processes, ({ version = "unknown" }) => version);
  const counts = Array.from(byVersion, ([version, group]) => ({ program, version, count: group.length }));
  counts.sort((a, b) => b.count - a.count || compareStrings(a.version, b.version));
  return counts.slice(0, MAX_VERSIONS);
}
