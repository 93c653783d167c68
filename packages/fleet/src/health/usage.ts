import { compareStrings } from "@bulrush/base";
import { SHADOW_AGENT_INFO } from "@bulrush/proto";
import { isBgpProcess } from "./assess-bgp.ts";
import type { FleetView, PeerState, ClientView } from "@bulrush/proto/admin";

/** Per program. Clients choose their version text. */
const MAX_VERSIONS = 10;

/** Returns the usage report: cluster size, versions and features in use. It is only displayed, and never sent elsewhere. */
export function usageOf(states: readonly PeerState[], agents: readonly ClientView[]): FleetView["usage"] {
  const stored = states.find(({ usage }) => usage !== undefined)?.usage;
  const bgp = states.flatMap(({ clients }) => clients.filter(isBgpProcess));
  const features = [
    ...(stored?.features ?? []),
    ...(bgp.length > 0 ? ["BGP"] : []),
    ...(agents.some(({ nodeReport }) => nodeReport?.flowLogs) ? ["flow record"] : []),
    ...(agents.some(({ info }) => info === SHADOW_AGENT_INFO) ? ["shadow mode"] : []),
  ];
  const perNode = (clients: readonly ClientView[]) => new Map(clients.map((each) => [each.hostname, each])).values();
  const programs = { typha: states.map(({ report }) => report.status), agent: perNode(agents), bgp: perNode(bgp) };
  return {
    size: stored?.size ?? null,
    versions: Object.entries(programs).flatMap(([program, processes]) => countVersions(program, processes)),
    features: features.sort((a, b) => compareStrings(a.toLowerCase(), b.toLowerCase())),
  };
}

function countVersions(program: string, processes: Iterable<{ readonly version?: string }>) {
  return [...Map.groupBy(processes, ({ version = "unknown" }) => version)]
    .map(([version, { length }]) => ({ program, version, count: length }))
    .sort((a, b) => b.count - a.count || compareStrings(a.version, b.version))
    .slice(0, MAX_VERSIONS);
}
