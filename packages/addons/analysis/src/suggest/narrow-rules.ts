/**
 * A drafted rule often allows more than was recorded: a network, a port range, or DNS over both protocols. This module
 * takes the connections that a Deny rule closes out of such a rule, and keeps the flows for which it was drafted.
 */
import { type Cidr, containsCidr, outermostCidrs } from "@bulrush/ip";
import { networkOf, type RecordedFlow } from "@bulrush/proto/flows";
import { isInNetworks, MAX_LISTED, type NetworkBlock, parseNetworks } from "./networks.ts";
import { allows, type DraftRule, type DraftTraffic, type Peers, remoteEnd } from "./rules.ts";

const EVERY_ADDRESS: readonly NetworkBlock[] = parseNetworks(["0.0.0.0/0", "::/0"]).map((cidr) => ({ cidr }));

/**
 * Returns the rules that replace `rule`. They still allow a closed flow if they cannot tell it from a needed one.
 *
 * @param closed The flows to keep closed, each in the direction that it has at the rule's workload.
 * @param origin A platform rule's flows are only examples, so their addresses must not be listed.
 */
export function narrowRule(
  rule: DraftRule,
  closed: readonly RecordedFlow[],
  origin: "record" | "platform",
): DraftRule[] {
  const name = "name" in rule.peers ? rule.peers.name : undefined;
  const opened = closed.filter((flow) => allows(rule, flow, flow.domain));
  if (opened.length === 0) return [rule];
  const entries = rule.traffic.flatMap((entry) => splitRange(entry, opened));
  const parts = entries.flatMap((entry) => {
    const isOfEntry = (flow: RecordedFlow): boolean => allows({ ...rule, traffic: [entry] }, flow, name);
    const flows = rule.flows.filter(isOfEntry);
    const peers = narrowPeers(rule, flows, opened.filter(isOfEntry), origin);
    return peers ? { entry, peers, flows } : [];
  });
  const byPeers = Map.groupBy(parts, ({ peers }) => JSON.stringify(peers));
  return [...byPeers.values()].map((group) => ({
    ...rule,
    peers: (group[0] as (typeof parts)[number]).peers,
    traffic: group.map(({ entry }) => entry),
    flows: group.flatMap(({ flows }) => flows),
  }));
}

/** Gives each port of a range that a closed flow uses an entry of its own. */
function splitRange(entry: DraftTraffic, closed: readonly RecordedFlow[]): DraftTraffic[] {
  const { protocol, port: first = 0, endPort: last } = entry;
  if (last === undefined) return [entry];
  const ports = new Set(closed.flatMap((flow) => (flow.protocol === protocol ? (flow.port ?? []) : [])));
  const inside = [...ports].filter((port) => first <= port && port <= last).sort((a, b) => a - b);
  const entries: DraftTraffic[] = [];
  let start = first;
  for (const port of inside) {
    if (start < port) entries.push({ protocol, port: start, endPort: port - 1 });
    entries.push({ protocol, port });
    start = port + 1;
  }
  if (start <= last) entries.push({ protocol, port: start, endPort: last });
  return entries;
}

/** Returns the peers for one port of a rule, or undefined if the port needs no rule. */
function narrowPeers(
  { peers, direction }: DraftRule,
  needed: readonly RecordedFlow[],
  closed: readonly RecordedFlow[],
  origin: "record" | "platform",
): Peers | undefined {
  if (closed.length === 0) return peers;
  if (needed.length === 0) return undefined;
  const isByAddress = "blocks" in peers || "anyone" in peers;
  const holes = addressesOf(closed);
  if (isByAddress && !closed.some(hasPodPeer) && holes.length <= MAX_LISTED) {
    const wide = "blocks" in peers ? peers.blocks : EVERY_ADDRESS;
    const blocks = wide.flatMap((block) => withHoles(block, holes));
    // An empty list of peers would allow everyone.
    return blocks.length > 0 ? { blocks } : undefined;
  }
  // Recorded lookups get rules of their own, but the resolver and webhooks must also admit future clients.
  if (origin === "platform") return direction === "egress" ? undefined : peers;
  if (!isByAddress || needed.some(hasPodPeer)) return peers;
  return { blocks: addressesOf(needed).map((cidr) => ({ cidr })) };
}

function withHoles(block: NetworkBlock, holes: readonly Cidr[]): NetworkBlock[] {
  const { cidr, except = [] } = block;
  if (isInNetworks(holes, cidr)) return [];
  const inside = holes.filter((hole) => containsCidr(cidr, hole));
  return inside.length === 0 ? [block] : [{ cidr, except: outermostCidrs([...except, ...inside]) }];
}

function addressesOf(flows: readonly RecordedFlow[]): Cidr[] {
  return outermostCidrs(parseNetworks(flows.map((flow) => networkOf(remoteEnd(flow)))));
}

function hasPodPeer(flow: RecordedFlow): boolean {
  return remoteEnd(flow).namespace !== undefined;
}
