import { must } from "@bulrush/base";
import { NETLINK_NETFILTER } from "../message/header.ts";
import { MessageReader } from "../message/message-reader.ts";
import { AF_INET } from "../route/constants.ts";
import { type EventReader, openEventReader } from "../socket/event-reader.ts";
import { SOL_NETLINK } from "../socket/netlink-socket.ts";
import { NETLINK_ADD_MEMBERSHIP } from "../socket/open-monitor.ts";
import { systemError } from "../system/errno.ts";
import { attachFilter, trySetOption } from "../system/socket-fd.ts";
import { CREATED, eventFilter, OFFSET, STATE, STATUS, WITHIN } from "./event-filter.ts";
import { CTA, decodeFlow, find, lengthOf } from "./flow-codec.ts";
import type { ConntrackFlow } from "./flow.ts";

/** NFNLGRP_CONNTRACK_NEW and NFNLGRP_CONNTRACK_UPDATE. */
const GROUPS = [1, 2];
/** Holds the events of about 30,000 connections. The kernel allocates only what waits to be read. */
const RECEIVE_BUFFER_BYTES = 32 * 1024 * 1024;
/** An event has up to about 400 bytes, and its security context. */
const EVENT_BYTES = 2048;
const ICMP = 1;
const TCP = 6;
const ICMPV6 = 58;
const SCTP = 132;

/** Returns the offsets of the values in a tuple attribute. An ICMP ID is in the place of the source port. */
function tupleLayout(addressBytes: number): Record<"protocol" | "sourcePort" | "destinationPort", number> {
  const protocol = 24 + 2 * addressBytes;
  return { protocol, sourcePort: protocol + 8, destinationPort: protocol + 16 };
}
const IPV4 = tupleLayout(4);
const IPV6 = tupleLayout(16);

/** Options of {@link openFlowEvents}. Callbacks run inside `read`. */
interface FlowEventOptions {
  /** Maps a source port to the one that stands for it in keys and flows. */
  readonly sourcePortClass: (port: number) => number;
  /**
   * Reports that a connection was opened, answered or both. A refusal is no answer. `key` is equal for connections that
   * differ only in their ICMP ID or within a source port class. `decode` is slow, and valid only during the call.
   */
  readonly onEvent: (key: string, opened: 0 | 1, answered: 0 | 1, decode: () => ConntrackFlow) => void;
  /** Called after the receive buffer has overflowed. */
  readonly onLost: () => void;
}

/**
 * Subscribes to the new connections of the current network namespace. Omits those from loopback addresses, those in other
 * conntrack zones, RELATED ones, and TCP connections that conntrack picks up midway. Throws a NetlinkError.
 */
export function openFlowEvents(options: FlowEventOptions): EventReader {
  const { onEvent, onLost, sourcePortClass } = options;

  function onDatagram(bytes: Buffer, length: number): void {
    const layout = bytes[OFFSET.family] === AF_INET ? IPV4 : IPV6;
    const original = OFFSET.attributes;
    const reply = original + lengthOf(bytes, original);
    const end = reply + lengthOf(bytes, reply);
    const protocol = bytes[original + layout.protocol];
    const isNew = ((bytes[OFFSET.highFlags] ?? 0) & CREATED) !== 0;
    let isReopened = false;
    if (protocol === TCP || (protocol === SCTP && !isNew)) {
      const info = find(bytes, end, length, CTA.PROTOINFO);
      if (info === undefined || (isNew && bytes[info + WITHIN.state] !== STATE.synSent)) return;
      // A connection that reuses the ports of one that the server has reset takes over its entry, without a NEW event.
      const status = bytes[(find(bytes, end, length, CTA.STATUS) ?? 0) + WITHIN.status] ?? 0;
      isReopened = (status & STATUS.assured) !== 0;
    }
    const portAt = original + layout.sourcePort;
    if (portAt < reply) {
      const isIcmp = protocol === ICMP || protocol === ICMPV6;
      const port = isIcmp ? 0 : sourcePortClass(bytes.readUInt16BE(portAt));
      bytes.writeUInt16BE(port, portAt);
      bytes.writeUInt16BE(port, reply + (isIcmp ? layout.sourcePort : layout.destinationPort));
    }
    onEvent(bytes.toString("latin1", original, end), isNew || isReopened ? 1 : 0, isNew ? 0 : 1, () => {
      const message = new MessageReader(bytes, length);
      return must(message.next() ? decodeFlow(message) : undefined, "the flow of a conntrack event");
    });
  }

  return openEventReader({
    protocol: NETLINK_NETFILTER,
    groups: 0,
    receiveBufferBytes: RECEIVE_BUFFER_BYTES,
    datagramBytes: EVENT_BYTES,
    subscribe,
    onDatagram,
    onLost,
  });
}

/** Joins the groups only after the filter is in place, because an unfiltered update would count as an answer. */
function subscribe(fd: number): void {
  attachFilter(fd, eventFilter());
  for (const group of GROUPS) {
    const errno = trySetOption(fd, SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, group);
    if (errno !== 0) throw systemError("Subscribe to conntrack events", errno);
  }
}
