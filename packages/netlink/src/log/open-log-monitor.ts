import { writeSync } from "node:fs";
import { NETLINK_ERROR_CODES, NetlinkError } from "../errors.ts";
import { NETLINK_NETFILTER, NLMSG } from "../message/header.ts";
import { decodeKernelAck, errorFromAck } from "../message/kernel-ack.ts";
import { MessageReader } from "../message/message-reader.ts";
import { MessageWriter } from "../message/message-writer.ts";
import { openMonitor } from "../socket/open-monitor.ts";
import { receiveNonBlocking } from "../system/socket-fd.ts";
import { decodeLogPacket, writeBindGroup } from "./log-codec.ts";
import type { LogMonitor, LogMonitorOptions, LogPacket } from "./log-packet.ts";

const SNAP_BYTES = 128;
const RECEIVE_BUFFER_BYTES = 1024 * 1024;

/**
 * Subscribes to NFLOG groups in the current network namespace. Occupies one libuv thread pool thread until closed.
 *
 * @throws NetlinkError NETLINK_REFUSED if another process has bound a group (EPERM) or the kernel lacks NFLOG.
 */
export function openLogMonitor(options: LogMonitorOptions): LogMonitor {
  let packets: LogPacket[] = [];
  const monitor = openMonitor({
    protocol: NETLINK_NETFILTER,
    groups: 0,
    receiveBufferBytes: options.receiveBufferBytes ?? RECEIVE_BUFFER_BYTES,
    subscribe: (fd) => {
      for (const group of options.groups) bindGroup(fd, group, options.snapBytes ?? SNAP_BYTES);
    },
    onDatagram(reader) {
      while (reader.next()) {
        const packet = decodeLogPacket(reader);
        if (packet !== undefined) packets.push(packet);
      }
    },
    onBurst(lost) {
      const burst = packets;
      packets = [];
      if (burst.length > 0) options.onPackets(burst);
      if (lost && !monitor.isClosing) options.onLost();
    },
    onError: options.onError,
  });
  return { close: () => monitor.close() };
}

function bindGroup(fd: number, group: number, snapBytes: number): void {
  const op = `Bind NFLOG group ${group}`;
  const writer = new MessageWriter(64);
  writeBindGroup(writer, group, group, snapBytes);
  writeSync(fd, writer.bytes);
  const buffer = new Uint8Array(64 * 1024);
  // The kernel has already queued its acknowledgment of the request. Packets from NFLOG groups that were bound earlier
  // may precede the acknowledgment and are discarded.
  for (;;) {
    const length = receiveNonBlocking(fd, buffer);
    if (length < 0)
      throw new NetlinkError(`${op} failed: no response from the kernel`, { code: NETLINK_ERROR_CODES.noResponse, op });
    const reader = new MessageReader(buffer, length);
    while (reader.next()) {
      if (reader.type !== NLMSG.ERROR) continue;
      const ack = decodeKernelAck(reader);
      if (ack.errno !== 0) throw errorFromAck(op, ack);
      return;
    }
  }
}
