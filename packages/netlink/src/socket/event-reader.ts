import { errnoName, systemError } from "../system/errno.ts";
import { closeFd, receiveNonBlocking } from "../system/socket-fd.ts";
import { type MonitorOptions, type NetlinkMonitor, openMonitorFd, setMembership } from "./open-monitor.ts";

const DATAGRAM_BYTES = 16 * 1024;

/** Kernel notifications that wait in a socket buffer until the caller polls. Unlike a monitor, it occupies no thread. */
export interface EventReader {
  /**
   * Passes up to `limit` waiting datagrams to the callbacks, without blocking. Returns their number, so a result below
   * `limit` means that none is left. Throws a NetlinkError.
   */
  read(limit: number): number;
  close(): void;
}

interface ReaderOptions extends Pick<MonitorOptions, "protocol" | "groups" | "receiveBufferBytes" | "subscribe"> {
  /** Handles one datagram, whose buffer is then reused. */
  readonly onDatagram: (buffer: Buffer, length: number) => void;
  readonly onLost: () => void;
}

/** Opens a socket in the current network namespace. Throws a NetlinkError. */
export function openEventReader(options: ReaderOptions): EventReader & Pick<NetlinkMonitor, "setMember"> {
  const fd = openMonitorFd(options);
  const buffer = Buffer.allocUnsafeSlow(DATAGRAM_BYTES);
  let hasOverflowed = false;
  return {
    read(limit) {
      for (let count = 0; count < limit; count++) {
        const result = receiveNonBlocking(fd, buffer);
        if (result >= 0) options.onDatagram(buffer, result);
        else if (errnoName(-result) === "ENOBUFS") hasOverflowed = true;
        else if (errnoName(-result) !== "EAGAIN") throw systemError("Read netlink events", -result);
        else {
          // After an overflow, the kernel drops notifications until the queue is empty, so the loss ends only now.
          if (hasOverflowed) options.onLost();
          hasOverflowed = false;
          return count;
        }
      }
      return limit;
    },
    setMember: (group, joined) => setMembership(fd, group, joined),
    close: () => closeFd(fd),
  };
}
