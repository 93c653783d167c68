import type { ConntrackFlow } from "@bulrush/netlink";
import { CT_STATUS } from "@bulrush/nftables";

/**
 * Returns true if IPVS translates the flow's destination. It changes the reply tuple without setting the DNAT status.
 */
export function isIpvsFlow({ original, reply, status }: ConntrackFlow): boolean {
  const isTranslated = original.destination !== reply.source || original.destinationPort !== reply.sourcePort;
  return isTranslated && (status & CT_STATUS.dnat) === 0;
}
