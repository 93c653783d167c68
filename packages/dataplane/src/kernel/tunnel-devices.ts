import type { Family } from "@bulrush/ip";
import type { Link } from "@bulrush/netlink";
import type { TunnelDevice as DecapsulatingDevice } from "@bulrush/verdict/node";
import { isOwnTunnel } from "./interface-names.ts";
import type { RouteAccess } from "./kernel.ts";

/** A device that decapsulates one kind of packet without authenticating the sender. */
export interface TunnelDevice extends DecapsulatingDevice {
  readonly name: string;
  /** Set if a lack of peers does not open the device to outside hosts, as when the agent uses it. */
  readonly isClosed?: boolean;
  /** Set if the agent programs the device. */
  readonly isOwn?: true;
}

type Encapsulation = Pick<TunnelDevice, "type" | "protocol" | "family">;

const UDP = 17;
const gre = (family: Family): Encapsulation[] => [{ type: "GRE", protocol: 47, family }];
const ipInIp = (family: Family): Encapsulation[] => [
  { type: "IPIP", protocol: 4, family },
  { type: "IPv6-in-IP", protocol: 41, family },
];

/** The packets that each link type receives. WireGuard and IPsec devices authenticate their peers. */
const ENCAPSULATIONS: ReadonlyMap<string | undefined, readonly Encapsulation[]> = new Map([
  ["vxlan", [{ type: "VXLAN", protocol: UDP }]],
  ["geneve", [{ type: "Geneve", protocol: UDP }]],
  ["bareudp", [{ type: "BareUDP", protocol: UDP }]],
  ["ipip", ipInIp(4).slice(0, 1)],
  ["sit", ipInIp(4)],
  ["ip6tnl", ipInIp(6)],
  ...["gre", "gretap", "erspan"].flatMap((kind) => [[kind, gre(4)] as const, [`ip6${kind}`, gre(6)] as const]),
]);

/** NUD_NOARP and NUD_PERMANENT (linux/neighbour.h). Other FDB entries were learned from packets. */
const CONFIGURED = 0xc0;

/** Returns true if the link decapsulates packets. Modules create devices such as `gre0` that stay down and unused. */
export function isActiveTunnel({ kind, up }: Link): boolean {
  return up && ENCAPSULATIONS.has(kind);
}

/** Returns the tunnel devices among `links`, whoever created them. Throws if the FDB or the routes cannot be listed. */
export function readTunnelDevices(
  links: readonly Link[],
  kernel: Pick<RouteAccess, "neighbors" | "routes">,
): TunnelDevice[] {
  return links.filter(isActiveTunnel).flatMap((link) => {
    const { local, port } = link.vxlan ?? link.tunnel ?? {};
    // The peers of the agent's own devices come from the datastore.
    const peers = isOwnTunnel(link.name) ? [] : peersOf(link, kernel);
    const device = { name: link.name, peers, ...(local && { local }), ...(port && { port }) };
    return (ENCAPSULATIONS.get(link.kind) ?? []).map((encapsulation) => ({ ...encapsulation, ...device }));
  });
}

function peersOf({ index: device, tunnel, vxlan }: Link, kernel: Pick<RouteAccess, "neighbors" | "routes">): string[] {
  const remote = vxlan?.group ?? tunnel?.remote;
  const entries = vxlan === undefined ? [] : kernel.neighbors({ device, forwarding: true });
  const routes = remote === undefined && vxlan?.external !== false ? kernel.routes({ device, table: "all" }) : [];
  // An IP tunnel without a remote address sends to the gateway of the route.
  const usesGateway = vxlan === undefined && tunnel?.port === undefined;
  return [
    remote,
    ...entries.map(({ address, state = 0 }) => ((state & CONFIGURED) === 0 ? undefined : address)),
    ...routes.map(({ tunnelDestination, via }) => tunnelDestination ?? (usesGateway ? via : undefined)),
  ].filter((address) => address !== undefined);
}
