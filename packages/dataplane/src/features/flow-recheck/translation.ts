import type { ConntrackFlow } from "@bulrush/netlink";
import { CT_STATUS } from "@bulrush/nftables";

/** Returns true if DNAT or IPVS has changed the flow's destination. */
export function isTranslated({ original, reply }: ConntrackFlow): boolean {
  return original.destination !== reply.source || original.destinationPort !== reply.sourcePort;
}

/**
 * Returns true if IPVS translates the flow's destination. It changes the reply tuple without setting the DNAT status.
 */
export function isIpvsFlow(flow: ConntrackFlow): boolean {
  return isTranslated(flow) && (flow.status & CT_STATUS.dnat) === 0;
}
