import { NETLINK_NETFILTER } from "../message/header.ts";
import { MessageReader } from "../message/message-reader.ts";
import { MessageWriter } from "../message/message-writer.ts";
import { type EventReader, openEventReader } from "../socket/event-reader.ts";
import { sendSubscription } from "../socket/open-monitor.ts";
import { decodeLogPacket, writeBindGroup } from "./log-codec.ts";
import type { PacketLogOptions } from "./log-packet.ts";

/** The most bytes to copy from a packet. A rule's `snaplen` can lower it. */
const SNAP_BYTES = 4096;
const RECEIVE_BUFFER_BYTES = 2 * 1024 * 1024;

/**
 * Subscribes to NFLOG groups in the current network namespace.
 *
 * @throws NetlinkError NETLINK_REFUSED if another process has bound a group (EPERM) or the kernel lacks NFLOG.
 */
export function openPacketLog(options: PacketLogOptions): EventReader {
  return openEventReader({
    protocol: NETLINK_NETFILTER,
    groups: 0,
    receiveBufferBytes: options.receiveBufferBytes ?? RECEIVE_BUFFER_BYTES,
    subscribe: (fd) => {
      for (const group of options.groups) bindGroup(fd, group);
    },
    onDatagram(buffer, length) {
      const reader = new MessageReader(buffer, length);
      while (reader.next()) {
        const packet = decodeLogPacket(reader);
        if (packet !== undefined) options.onPacket(packet);
      }
    },
    onLost: options.onLost,
  });
}

function bindGroup(fd: number, group: number): void {
  const writer = new MessageWriter(64);
  writeBindGroup(writer, group, group, SNAP_BYTES);
  sendSubscription(fd, `Bind NFLOG group ${group}`, writer.bytes);
}
