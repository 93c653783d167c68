import { must } from "@bulrush/base";
import { DatagramBatch } from "../system/datagram-batch.ts";
import { errnoName, systemError } from "../system/errno.ts";
import { closeFd, growBuffer } from "../system/socket-fd.ts";
import { type MonitorOptions, type NetlinkMonitor, openMonitorFd, setMembership } from "./open-monitor.ts";

const DATAGRAM_BYTES = 16 * 1024;
/** The space for the datagrams of one system call. */
const BATCH_BYTES = 64 * 1024;

/** Kernel notifications that wait in a socket buffer until the caller polls. Unlike a monitor, it occupies no thread. */
export interface EventReader {
  /** About how many datagrams can wait before the kernel drops any. Absent if there is no such limit. */
  readonly capacity?: number;
  /**
   * Passes up to `limit` waiting datagrams to the callbacks, without blocking. Returns their number, so a result below
   * `limit` means that none is left. Datagrams are received in batches, so a small limit is cheap. Throws a NetlinkError.
   */
  read(limit: number): number;
  close(): void;
}

interface ReaderOptions extends Pick<MonitorOptions, "protocol" | "groups" | "receiveBufferBytes" | "subscribe"> {
  /** The size beyond which a datagram is truncated, 16 KiB by default. Smaller datagrams come in larger batches. */
  readonly datagramBytes?: number;
  /** Handles one datagram, whose buffer is then reused. */
  readonly onDatagram: (buffer: Buffer, length: number) => void;
  readonly onLost: () => void;
}

/** Opens a socket in the current network namespace. Throws a NetlinkError. */
export function openEventReader(options: ReaderOptions): EventReader & Pick<NetlinkMonitor, "setMember"> {
  const { datagramBytes = DATAGRAM_BYTES, onDatagram, onLost } = options;
  const batch = new DatagramBatch(Math.floor(BATCH_BYTES / datagramBytes), datagramBytes);
  const fd = openMonitorFd(options);
  /** Invariant: the datagrams from `next` up to `received` have left the socket, and are yet to be passed on. */
  let next = 0;
  let received = 0;
  let hasOverflowed = false;

  /** Receives the next batch. Returns false if the socket is empty. */
  function refill(): boolean {
    let result = batch.receive(fd);
    while (result < 0 && errnoName(-result) === "ENOBUFS") {
      hasOverflowed = true;
      result = batch.receive(fd);
    }
    next = 0;
    received = Math.max(0, result);
    if (received > 0) return true;
    if (errnoName(-result) !== "EAGAIN") throw systemError("Read netlink events", -result);
    // After an overflow, the kernel drops notifications until the queue is empty, so the loss ends only now.
    if (hasOverflowed) onLost();
    hasOverflowed = false;
    return false;
  }

  return {
    capacity: Math.floor(growBuffer(fd, "receive", 0) / datagramBytes),
    read(limit) {
      for (let count = 0; count < limit; count++) {
        if (next === received && !refill()) return count;
        const index = next++;
        onDatagram(must(batch.buffers[index], "a buffer of the batch"), batch.lengthAt(index));
      }
      return limit;
    },
    setMember: (group, joined) => setMembership(fd, group, joined),
    close: () => closeFd(fd),
  };
}
