import type { FelixConfig } from "./table.ts";
import type { FailsafePort } from "./types.ts";

const BGP_PORT = 179;

/** Single-hop (RFC 5881) and multihop (RFC 5883) BFD. */
export const BFD_PORTS: readonly FailsafePort[] = [
  { protocol: "udp", port: 3784 },
  { protocol: "udp", port: 4784 },
];

/**
 * Returns the ports on which peers trust the node's address: none, unless Bulrush routes with BGP.
 *
 * @param listenPort That of the default BGPConfiguration.
 */
export function routingPorts(
  { NetworkingMode }: Pick<FelixConfig, "NetworkingMode">,
  listenPort: number = BGP_PORT,
): FailsafePort[] {
  if (NetworkingMode !== "BGP") return [];
  const bgp = [...new Set([BGP_PORT, listenPort])].map((port) => ({ protocol: "tcp", port }) as const);
  return [...bgp, ...BFD_PORTS];
}
