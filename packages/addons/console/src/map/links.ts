/** Observed and unused traffic in the one form that the map draws. */
import { isAllTraffic, type Peer, trafficText } from "@bulrush/analysis";
import { parseAddress } from "@bulrush/ip";
import { matchesDomain } from "@bulrush/model";
import { type Connection, connectionsOf, type FlowPeer, type RecordedFlow } from "@bulrush/proto/flows";
import { inNets } from "@bulrush/verdict";
import { connectionId, portText, type TrafficStatus, statusOf } from "../flows/status.ts";
import type { Permitted } from "../graph/permitted.ts";

export interface LinkEnd {
  /** A `namespace` stands for pods of which only the namespace is known. */
  readonly kind: "workload" | "namespace" | "node" | "api" | "client" | "server" | "unknown";
  readonly name: string;
  readonly namespace?: string | undefined;
}

/** The traffic between two ends on one port or range. It has either `connection` or `permitted`. */
export interface MapLink {
  readonly id: string;
  readonly status: TrafficStatus;
  readonly source: LinkEnd;
  readonly target: LinkEnd;
  readonly port: string;
  readonly connection?: Connection;
  readonly permitted?: Permitted;
}

export function observedLink(connection: Connection): MapLink {
  const { latest } = connection;
  const endOf = (peer: FlowPeer, external: LinkEnd): LinkEnd => {
    const { kind, name, namespace } = peer;
    if (peer.isApiServer && kind !== "workload") return { kind: "api", name };
    if (kind === "external") return external;
    return { kind: kind === "hidden" ? "namespace" : kind, name, namespace };
  };
  return {
    id: connectionId(connection),
    status: statusOf(connection),
    source: endOf(latest.source, { kind: "client", name: latest.source.name }),
    target: endOf(latest.destination, { kind: "server", name: latest.domain ?? latest.destination.name }),
    port: portText(latest),
    connection,
  };
}

/** Returns the permitted traffic that no allowed flow used. A partly used range remains, as "rest of" that range. */
export function unusedLinks(all: readonly Permitted[], flows: readonly RecordedFlow[]): MapLink[] {
  const endOf = ({ id, kind, namespace, workload = id, cidr = id }: Peer, external: LinkEnd["kind"]): LinkEnd => {
    if (kind === "workload" || kind === "namespace") return { kind, name: workload, namespace };
    return { kind: kind === "host" ? "node" : external, name: cidr.endsWith("/0") ? "Other addresses" : cidr };
  };
  const used = connectionsOf(flows).flatMap(({ allowed, latest }) => (allowed > 0 ? latest : []));
  const byNamespaces = Map.groupBy(used, ({ source, destination }) => `${source.namespace} ${destination.namespace}`);
  return all.flatMap((permitted): MapLink | [] => {
    const { source, target, traffic } = permitted;
    const isUsed = byNamespaces
      .get(`${source.namespace} ${target.namespace}`)
      ?.some((flow) => permits(permitted, flow));
    const range = traffic[0]?.ports?.[0];
    if (isUsed && range !== undefined && range.first === range.last) return [];
    const port = (isUsed ? "rest of " : "") + trafficText(traffic);
    const id = `unused ${source.id} ${target.id} ${port} ${permitted.example?.ipVersion}`;
    return { id, status: "unused", source: endOf(source, "client"), target: endOf(target, "server"), port, permitted };
  });
}

/** The namespaces of both ends must already be known to match. */
function permits({ source, target, traffic }: Permitted, flow: RecordedFlow): boolean {
  if (!includes(source, flow.source) || !includes(target, flow.destination, flow.domain)) return false;
  const { port = 0 } = flow;
  return (
    isAllTraffic(traffic) ||
    traffic.some(
      ({ protocol, ports }) =>
        flow.protocol.startsWith(protocol) && (ports?.some(({ first, last }) => first <= port && port <= last) ?? true),
    )
  );
}

function includes({ id, kind, workload, cidr = "", except = [] }: Peer, peer: FlowPeer, domain?: string): boolean {
  if (kind === "namespace") return true;
  if (kind === "workload") return workload === peer.name || peer.kind === "hidden";
  if (kind === "host") return id.startsWith(`hostendpoint:${peer.name}/`);
  if (kind === "domain") return domain !== undefined && matchesDomain([id], domain);
  const address = parseAddress(peer.address);
  return inNets([cidr], address) && !inNets(except, address);
}
