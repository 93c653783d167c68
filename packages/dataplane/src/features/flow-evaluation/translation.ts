import type { ConntrackFlow } from "@bulrush/netlink";

/** Returns true if DNAT or IPVS has changed the flow's destination. */
export function isTranslated({ original, reply }: ConntrackFlow): boolean {
  return original.destination !== reply.source || original.destinationPort !== reply.sourcePort;
}
