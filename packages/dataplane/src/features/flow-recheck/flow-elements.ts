/**
 * Converts between a flow and the elements of the blocklist's sets.
 *
 * The elements match both directions, so they do not say which end opened the flow. A restarted agent needs that to
 * evaluate policy, and conntrack may have no entry. The element of the client's packets therefore has a comment:
 *
 *     udp . 10.65.0.2 . 40000 . 10.65.0.3 . 5353 comment "opened to 10.96.0.10 port 53 status 42"
 *
 * The destination appears only if it was translated. The comment stays below 128 characters, the most that `nft -f`
 * accepts when it loads a saved ruleset.
 */
import { type Family, parseAddress } from "@bulrush/ip";
import type { ConntrackFlow, FlowTuple } from "@bulrush/netlink";
import { protocolNumber } from "@bulrush/nftables";
import { protocolLiteral } from "../policy/render/rule/protocol.ts";
import { isConnection } from "./denied-flows.ts";
import { isIpvsFlow, isTranslated } from "./translation.ts";

const FLOW_COMMENT = /^opened(?: to (\S+) port (\d+))? status (\d+)( handshake)?$/;

/** Returns the set elements of a flow, first that of the client's packets. A flow without ports has none. */
export function elementsOf(flow: ConntrackFlow): string[] {
  const { original, protocol } = flow;
  const elements = bothDirectionsOf(flow);
  // IPVS translates the client's packets only after the input hook, and a reset must come from the Service's address.
  if (elements.length > 0 && (isIpvsFlow(flow) || isConnection(flow))) elements.push(elementOf(protocol, original));
  return [...new Set(elements)];
}

/** With IPVS, the Service's element would also stop the next connection from the same port, to an allowed backend. */
export function idleElementsOf(flow: ConntrackFlow): string[] {
  return isIpvsFlow(flow) ? bothDirectionsOf(flow) : elementsOf(flow);
}

/** Returns the comment for the first of a flow's elements. It has what policy needs and the element lacks. */
export function commentOf(flow: ConntrackFlow): string {
  const { original, status, tcp } = flow;
  const destination = isTranslated(flow) ? ` to ${original.destination} port ${original.destinationPort}` : "";
  const handshake = tcp?.sawHandshake === true ? " handshake" : "";
  return `opened${destination} status ${status}${handshake}`;
}

/** Restores a flow without its source NAT and its mark. Returns `undefined` for any other comment. */
export function flowOf(family: Family, element: string, comment: string): ConntrackFlow | undefined {
  const [name = "", client = "", clientPort, server = "", serverPort] = element.split(" . ");
  const [, destination = server, port = serverPort, status, handshake] = FLOW_COMMENT.exec(comment) ?? [];
  const protocol = protocolNumber(name);
  if (status === undefined || protocol === undefined || parseAddress(destination) === undefined) return undefined;
  return {
    family,
    protocol,
    original: { source: client, sourcePort: Number(clientPort), destination, destinationPort: Number(port) },
    reply: { source: server, sourcePort: Number(serverPort), destination: client, destinationPort: Number(clientPort) },
    status: Number(status),
    mark: 0,
    zone: 0,
    ...(name === "tcp" && { tcp: { sawHandshake: handshake !== undefined, isClosed: false } }),
  };
}

/** Returns the set elements that match a flow's packets after DNAT and before SNAT. */
function bothDirectionsOf({ original: client, protocol, reply: server }: ConntrackFlow): string[] {
  if (client.sourcePort === undefined || server.sourcePort === undefined) return [];
  return [
    elementOf(protocol, { ...client, destination: server.source, destinationPort: server.sourcePort }),
    elementOf(protocol, { ...server, destination: client.source, destinationPort: client.sourcePort }),
  ];
}

function elementOf(protocol: number, { destination, destinationPort, source, sourcePort }: FlowTuple): string {
  return [protocolLiteral({ number: protocol }), source, sourcePort, destination, destinationPort].join(" . ");
}
