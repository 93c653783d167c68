import type { ConntrackFlow } from "@bulrush/netlink";
import { CT_STATUS } from "@bulrush/nftables";

/** IANA protocol numbers. */
const TCP = 6;
const UDP = 17;
const SCTP = 132;

/** Returns true for an established TCP connection or SCTP association. */
export function isOpenConnection({ protocol, status, tcp }: ConntrackFlow): boolean {
  return (protocol === TCP || protocol === SCTP) && (status & CT_STATUS.assured) !== 0 && tcp?.isClosed !== true;
}

/** Returns true for a TCP connection that has not ended, and whose handshake conntrack has not seen. */
export function isPickedUp({ tcp }: ConntrackFlow): boolean {
  return tcp !== undefined && !tcp.sawHandshake && !tcp.isClosed;
}

/** Returns true for a UDP flow that conntrack may have recorded in reverse. See render/recheck/reversible-chains.ts. */
export function isReversibleUdp({ original, protocol, status }: ConntrackFlow): boolean {
  const { destinationPort = 0, sourcePort = 0 } = original;
  return protocol === UDP && (status & (CT_STATUS.snat + CT_STATUS.dnat)) === 0 && sourcePort <= destinationPort;
}

/** Returns the flow as conntrack would have recorded it if its other end had sent first. */
export function reversed(flow: ConntrackFlow): ConntrackFlow {
  return { ...flow, original: flow.reply, reply: flow.original };
}
