import { NETLINK_NETFILTER } from "../message/header.ts";
import { MessageWriter } from "../message/message-writer.ts";
import { openMonitor, sendSubscription } from "../socket/open-monitor.ts";
import { decodeLogPacket, writeBindGroup } from "./log-codec.ts";
import type { LogMonitor, LogMonitorOptions, LogPacket } from "./log-packet.ts";

/** Number of bytes to copy from each packet, which covers the headers. */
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
      for (const group of options.groups) bindGroup(fd, group);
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

function bindGroup(fd: number, group: number): void {
  const writer = new MessageWriter(64);
  writeBindGroup(writer, group, group, SNAP_BYTES);
  sendSubscription(fd, `Bind NFLOG group ${group}`, writer.bytes);
}
