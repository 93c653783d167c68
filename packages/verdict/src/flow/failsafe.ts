import { CONTROL_PLANE_PORTS, type FailsafePort } from "@bulrush/config";
import { type Direction, LINK_LOCAL_TYPES } from "@bulrush/model";
import type { HostVerdict } from "./flow.ts";
import { inNets } from "./net-list.ts";
import type { NodeSettings } from "./node-settings.ts";
import { type Packet, protocolText } from "./packet.ts";

/** Returns the reason why a failsafe rule exempts the packet from policy, or undefined if no failsafe rule matches. */
export function failsafeReason(
  packet: Packet,
  direction: Direction,
  stage: HostVerdict["stage"],
  { FailsafeInboundHostPorts: inbound, FailsafeOutboundHostPorts: outbound, assumedFailsafes }: NodeSettings,
): string | undefined {
  if (stage === "forward") return undefined;
  if (packet.ipVersion === 6 && packet.protocol === 58 && LINK_LOCAL_TYPES.includes(packet.icmp?.type ?? -1))
    return `ICMPv6 type ${packet.icmp?.type} is neighbor discovery`;
  const isIngress = direction === "ingress";
  const peer = isIngress ? packet.source : packet.destination;
  const protocol = protocolText(packet.protocol);
  const isOpen = (entries: readonly FailsafePort[], port: number | undefined): boolean =>
    entries.some((it) => it.protocol === protocol && it.port === port && (!it.net || inNets([it.net], peer)));
  if (isOpen(isIngress ? inbound : outbound, packet.port)) {
    const isAssumed = assumedFailsafes?.[direction] && CONTROL_PLANE_PORTS.includes(packet.port ?? 0);
    return `${protocol} ${packet.port} is a failsafe port${isAssumed ? " (except on a standalone host)" : ""}`;
  }
  // The raw table runs before connection tracking, so replies are matched by source port.
  if (stage === "untracked" && isOpen(isIngress ? outbound : inbound, packet.sourcePort))
    return `${protocol} source port ${packet.sourcePort} is a failsafe port`;
  return undefined;
}
