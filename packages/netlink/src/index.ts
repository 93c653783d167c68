export type { ConntrackConnection, ConntrackFlow, FlowEntry } from "./conntrack/flow.ts";
export { dumpFlows, openConntrack } from "./conntrack/open-conntrack.ts";
export { openFlowEvents } from "./conntrack/open-flow-events.ts";
export { type EventReader, openEventReader } from "./socket/event-reader.ts";
export { hasErrno, isNotFound, NETLINK_ERROR_CODES, NetlinkError } from "./errors.ts";
export type { LogPacket } from "./log/log-packet.ts";
export { readHeaders } from "./log/packet-headers.ts";
export { openPacketLog } from "./log/open-packet-log.ts";
export { AttributeReader } from "./message/attribute-reader.ts";
export { align4, NETLINK_NETFILTER, NLA_F_NESTED, NLM_F } from "./message/header.ts";
export type { KernelAck } from "./message/kernel-ack.ts";
export { MessageReader } from "./message/message-reader.ts";
export { MessageWriter } from "./message/message-writer.ts";
export { NFGEN_BYTES, writeNfgen } from "./message/nfgen.ts";
export type { InterfaceAddress } from "./route/address.ts";
export type { Link, VxlanLink } from "./route/link.ts";
export type { Neighbor } from "./route/neighbor.ts";
export { openRouteConnection } from "./route/open-route-connection.ts";
export { openRouteMonitor } from "./route/open-route-monitor.ts";
export type { RouteOperation } from "./route/operation.ts";
export type { Route, RouteQuery } from "./route/route.ts";
export type { RoutingRule } from "./route/rule.ts";
export type { OperationFailure, RouteConnection } from "./route/route-connection.ts";
export type { RouteEvent, RouteMonitor, RouteMonitorOptions } from "./route/route-monitor.ts";
export { NetlinkSocket } from "./socket/netlink-socket.ts";
export { type Filter, type Qdisc, QDISC_INGRESS, QDISC_ROOT, type TokenBucket } from "./tc/qdisc.ts";
export { openMonitor } from "./socket/open-monitor.ts";
export { openWireguard } from "./wireguard/open-wireguard.ts";
export type {
  WireguardChange,
  WireguardConnection,
  WireguardDevice,
  WireguardPeerChange,
} from "./wireguard/wireguard.ts";
export { errnoName } from "./system/errno.ts";
export { type Ethtool, openEthtool } from "./system/ethtool.ts";
export { type LegacyTable, readLegacyTable } from "./system/legacy-iptables.ts";
export { type LoopbackSender, openLoopbackSender } from "./system/loopback-sender.ts";
export { trimNativeHeap } from "./system/native.ts";
export {
  openPacketQueue,
  type PacketQueue,
  type PacketQueueOptions,
  type QueuedPacket,
  type QueueLosses,
} from "./queue/open-packet-queue.ts";
