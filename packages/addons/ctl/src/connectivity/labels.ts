import { type Listing, trafficText } from "@bulrush/analysis";

/** Describes the traffic of each connection, for example "TCP 80 (IPv4 only, some pods)". */
export function connectionLabels({ peers, connections }: Listing): readonly string[] {
  const isDualStack = new Set(connections.flatMap(({ ipVersions }) => ipVersions)).size > 1;
  const networks = new Set(peers.flatMap(({ id, kind }) => (kind === "network" || kind === "possible" ? id : [])));
  return connections.map(({ from, to, traffic, ipVersions, isPartial }) => {
    const isVersionImplied = !isDualStack || ipVersions.length > 1 || networks.has(from) || networks.has(to);
    const notes = [...(isVersionImplied ? [] : [`IPv${ipVersions[0]} only`]), ...(isPartial ? ["some pods"] : [])];
    return trafficText(traffic) + (notes.length === 0 ? "" : ` (${notes.join(", ")})`);
  });
}
