import { readFileSync, writeSync } from "node:fs";
import type { NetlinkError } from "../errors.ts";
import { NETLINK_NETFILTER, NLM_F, NLMSG } from "../message/header.ts";
import { decodeKernelAck } from "../message/kernel-ack.ts";
import type { MessageReader } from "../message/message-reader.ts";
import { MessageWriter } from "../message/message-writer.ts";
import { NFGEN_BYTES, writeNfgen } from "../message/nfgen.ts";
import { SOL_NETLINK } from "../socket/netlink-socket.ts";
import { openMonitor, sendSubscription } from "../socket/open-monitor.ts";
import { errnoName, errnoOf, systemError } from "../system/errno.ts";
import { growBuffer, SOCKET, trySetOption } from "../system/socket-fd.ts";

/** Message types, attributes and values from linux/netfilter/nfnetlink_queue.h. NFNL_SUBSYS_QUEUE is 3. */
const NFQNL_MSG = { PACKET: 0x300, VERDICT: 0x301, CONFIG: 0x302, VERDICT_BATCH: 0x303 } as const;
const NFQA = { PACKET_HDR: 1, VERDICT_HDR: 2, MARK: 3, IFINDEX_INDEV: 5, IFINDEX_PHYSINDEV: 7, PAYLOAD: 10 } as const;
const NFQA_CFG = { CMD: 1, PARAMS: 2, QUEUE_MAXLEN: 3, MASK: 4, FLAGS: 5 } as const;
const NFQA_CFG_F_FAIL_OPEN = 1;
const NFQNL_CFG_CMD_BIND = 1;
const NFQNL_CFG_CMD_UNBIND = 2;
const NFQNL_COPY_PACKET = 2;
const NF_VERDICT = { drop: 0, accept: 1 } as const;
/** Also NF_BR_PRE_ROUTING. */
const NF_INET_PRE_ROUTING = 0;
/** From linux/netlink.h. */
const NETLINK_NO_ENOBUFS = 5;

/** Bytes copied of each packet. With its attributes, a packet must fit in the monitor's 64 KiB buffer. */
const COPY_BYTES = 60_000;
/** Packets that wait for a verdict. The kernel drops further ones, or accepts them if the queue fails open. */
const MAX_QUEUED_PACKETS = 4096;
/**
 * A best-effort queue is bounded by its socket, which takes about 100 small packets, because the kernel leaves no trace
 * of a packet that exceeds the queue's length. It is read in short bursts, so that it does not delay another queue.
 */
const BEST_EFFORT = { bufferBytes: 48 * 1024, burstPackets: 32 } as const;
/** The sequence number of each kind of request, which the kernel repeats in an error or acknowledgment. */
const SEQUENCE = { config: 1, accept: 2, drop: 3, drain: 4 } as const;
/** Losses are reported this long after the queue was active, so that a busy queue reads its statistics rarely. */
const LOSS_REPORT_MS = 1000;

/** Numbers of packets that the kernel has dropped without a verdict. */
export interface QueueLosses {
  /** Packets that were gone when they were accepted, because a netfilter hook or their interface had been removed. */
  readonly flushed: number;
  /** Packets that did not fit in the queue or in its socket. */
  readonly overflowed: number;
}

/** A packet that the kernel holds. */
export interface QueuedPacket {
  /** Whether the packet was queued from the prerouting hook. */
  readonly isPrerouting: boolean;
  /** The index of the interface or bridge port on which the packet arrived, or 0 if the hook has none. */
  readonly inputDevice: number;
  /** The packet mark. */
  readonly mark: number;
  /** The packet, from its IP header on. */
  readonly bytes: Uint8Array;
  /** Lets the packet continue unchanged, or drops it. Call it exactly once. Does nothing after the queue has closed. */
  readonly setVerdict: (verdict: keyof typeof NF_VERDICT) => void;
}

export interface PacketQueueOptions {
  /** The NFQUEUE number, from 0 to 65535. */
  readonly queue: number;
  /** How much of each packet to copy. Default: 60,000 bytes. */
  readonly copyBytes?: number;
  /** Receives a packet, which the kernel holds until it has a verdict. Verdicts may be set in any order. */
  readonly onPacket: (packet: QueuedPacket) => void;
  /** Receives the losses since its last call, within about a second. */
  readonly onLoss?: (losses: QueueLosses) => void;
  /**
   * Makes the queue best-effort: it is short, and the kernel accepts the packets that do not fit. Receives their number
   * since its last call, within about a second.
   */
  readonly onBypass?: (packets: number) => void;
  /** Called when an unrecoverable error has closed the queue. */
  readonly onError: (error: NetlinkError) => void;
}

export interface PacketQueue {
  /**
   * Reads the packets that `onPacket` has not received yet, and then unbinds the queue. The kernel drops the packets that
   * have no verdict by then.
   *
   * @param onUnread Receives those packets in place of `onPacket`, and must set their verdicts at once. By default, they are accepted.
   */
  close(onUnread?: (packet: QueuedPacket) => void): Promise<void>;
}

/**
 * Binds an NFQUEUE in the current network namespace. If the queue is full, the kernel drops further packets, so
 * that none passes unseen, unless `onBypass` is set. Occupies one libuv thread pool thread until closed.
 *
 * @throws NetlinkError NETLINK_REFUSED if another process has bound the queue (EPERM) or the kernel lacks NFQUEUE.
 */
export function openPacketQueue(options: PacketQueueOptions): PacketQueue {
  const { copyBytes = COPY_BYTES, onBypass, onError, onLoss, queue } = options;
  const isBestEffort = onBypass !== undefined;
  const closed = Promise.withResolvers<void>();
  const writer = new MessageWriter(128);
  let socket = -1;
  let held = 0;
  let { onPacket } = options;
  let state: "open" | "draining" | "drained" = "open";
  let flushed = 0;
  let reportedOverflows = 0;
  /** The number of packets that got a verdict or were reported to `onBypass`. */
  let accounted = 0;
  let lossTimer: NodeJS.Timeout | undefined;

  function scheduleLossReport(): void {
    lossTimer ??= setTimeout(reportLosses, LOSS_REPORT_MS).unref();
  }

  function reportLosses(): void {
    clearTimeout(lossTimer);
    lossTimer = undefined;
    if (monitor.isClosing) return;
    const statistics = readStatistics(queue);
    const overflows = statistics?.overflows ?? reportedOverflows;
    // The kernel's counters have 32 bits.
    const losses = { flushed, overflowed: (overflows - reportedOverflows) >>> 0 };
    flushed = 0;
    reportedOverflows = overflows;
    if (losses.flushed + losses.overflowed > 0) onLoss?.(losses);
    if (!isBestEffort || statistics === undefined) return;
    const bypassed = (statistics.lastId - statistics.waiting - accounted) | 0;
    if (bypassed <= 0) return;
    accounted += bypassed;
    onBypass(bypassed);
  }

  function setVerdict(id: number, action: keyof typeof NF_VERDICT): void {
    if (monitor.isClosing) return;
    accounted++;
    // A batch verdict also covers earlier packets, so that a lost message cannot leave a packet in the queue.
    const isBatch = --held === 0 && action === "accept";
    writer.reset();
    writer.message(isBatch ? NFQNL_MSG.VERDICT_BATCH : NFQNL_MSG.VERDICT, NLM_F.REQUEST, SEQUENCE[action]);
    writeNfgen(writer, 0, queue);
    const verdict = Buffer.alloc(8);
    verdict.writeUInt32BE(NF_VERDICT[action]);
    verdict.writeUInt32BE(id, 4);
    writer.attrBytes(NFQA.VERDICT_HDR, verdict);
    writer.endMessage();
    send("Release a packet from");
    scheduleLossReport();
  }

  function send(operation: string): void {
    try {
      writeSync(socket, writer.bytes);
    } catch (error) {
      fail(systemError(`${operation} NFQUEUE ${queue}`, errnoOf(error)));
    }
  }

  function fail(error: NetlinkError): void {
    closed.resolve(monitor.close());
    onError(error);
  }

  function onAck(message: MessageReader): void {
    if (message.seq === SEQUENCE.accept && errnoName(decodeKernelAck(message).errno) === "ENOENT") flushed++;
    if (message.seq !== SEQUENCE.drain) return;
    state = "drained";
    reportLosses();
  }

  function close(onUnread = (packet: QueuedPacket): void => packet.setVerdict("accept")): Promise<void> {
    if (state !== "open" || monitor.isClosing) return closed.promise;
    state = "draining";
    onPacket = onUnread;
    // A best-effort queue would not report that the acknowledgment did not fit.
    if (isBestEffort) growBuffer(socket, "receive", 100 * BEST_EFFORT.bufferBytes);
    // The acknowledgment follows all packets that are in the socket now.
    writer.reset();
    writer.message(NLMSG.NOOP, NLM_F.REQUEST | NLM_F.ACK, SEQUENCE.drain);
    writer.endMessage();
    send("Drain");
    return closed.promise;
  }

  /** Unbinds at once, because the socket closes later, and would collect more packets until then. */
  function unbind(): void {
    writer.reset();
    writer.message(NFQNL_MSG.CONFIG, NLM_F.REQUEST, SEQUENCE.config);
    writeNfgen(writer, 0, queue);
    writer.attrBytes(NFQA_CFG.CMD, Uint8Array.of(NFQNL_CFG_CMD_UNBIND, 0, 0, 0));
    writer.endMessage();
    send("Unbind");
    closed.resolve(monitor.close());
  }

  const monitor = openMonitor({
    protocol: NETLINK_NETFILTER,
    groups: 0,
    burstDatagrams: isBestEffort ? BEST_EFFORT.burstPackets : undefined,
    subscribe(fd) {
      socket = fd;
      writeBind(writer, queue, copyBytes, isBestEffort);
      sendSubscription(fd, `Bind NFQUEUE ${queue}`, writer.bytes);
      if (!isBestEffort) return;
      trySetOption(fd, SOL_NETLINK, NETLINK_NO_ENOBUFS, 1);
      trySetOption(fd, SOCKET.SOL_SOCKET, SOCKET.SO_RCVBUF, BEST_EFFORT.bufferBytes);
    },
    onDatagram(reader) {
      scheduleLossReport();
      while (!monitor.isClosing && reader.next()) {
        if (reader.type === NLMSG.ERROR) onAck(reader);
        const packet = decodePacket(reader);
        if (packet === undefined) continue;
        // Object rest and spread would cost more than decoding the packet.
        const { bytes, id, inputDevice, isPrerouting, mark } = packet;
        held++;
        onPacket({ bytes, inputDevice, isPrerouting, mark, setVerdict: (action) => setVerdict(id, action) });
      }
    },
    onBurst(lost) {
      // An overflow may have cost the acknowledgment, but then the monitor has emptied the socket.
      if (state === "draining" && lost) {
        state = "drained";
        reportLosses();
      }
      if (state === "drained" && !monitor.isClosing) unbind();
    },
    onError: fail,
  });
  return { close };
}

interface QueueStatistics {
  /** Packets that were dropped for lack of space. */
  readonly overflows: number;
  /** Packets that have no verdict yet. */
  readonly waiting: number;
  /** Each packet gets the next ID, even if it then does not fit in the socket. */
  readonly lastId: number;
}

/** Returns the statistics of a bound queue, or `undefined` if the kernel does not provide them. */
function readStatistics(queue: number): QueueStatistics | undefined {
  let text: string;
  try {
    text = readFileSync("/proc/thread-self/net/netfilter/nfnetlink_queue", "utf8");
  } catch {
    return undefined;
  }
  // The columns are those of seq_show() in net/netfilter/nfnetlink_queue.c.
  for (const line of text.split("\n")) {
    const [number, , waiting, , , queueDropped, userDropped, lastId] = line.trim().split(/\s+/);
    if (number === String(queue))
      return {
        overflows: Number(queueDropped) + Number(userDropped),
        waiting: Number(waiting),
        lastId: Number(lastId),
      };
  }
  return undefined;
}

function writeBind(writer: MessageWriter, queue: number, copyBytes: number, failsOpen: boolean): void {
  writer.message(NFQNL_MSG.CONFIG, NLM_F.REQUEST | NLM_F.ACK, SEQUENCE.config);
  writeNfgen(writer, 0, queue);
  writer.attrBytes(NFQA_CFG.CMD, Uint8Array.of(NFQNL_CFG_CMD_BIND, 0, 0, 0));
  // struct nfqnl_msg_config_params: be32 range, u8 mode.
  writer.attrBytes(NFQA_CFG.PARAMS, Uint8Array.of(0, 0, copyBytes >> 8, copyBytes & 0xff, NFQNL_COPY_PACKET));
  writer.attrU32be(NFQA_CFG.QUEUE_MAXLEN, MAX_QUEUED_PACKETS);
  if (failsOpen) {
    writer.attrU32be(NFQA_CFG.MASK, NFQA_CFG_F_FAIL_OPEN);
    writer.attrU32be(NFQA_CFG.FLAGS, NFQA_CFG_F_FAIL_OPEN);
  }
  writer.endMessage();
}

function decodePacket(
  message: MessageReader,
): (Omit<QueuedPacket, "setVerdict"> & { readonly id: number }) | undefined {
  if (message.type !== NFQNL_MSG.PACKET) return undefined;
  let header: Buffer | undefined;
  let bytes: Uint8Array = new Uint8Array(0);
  let device = 0;
  let mark = 0;
  let port: number | undefined;
  const attributes = message.attributes(NFGEN_BYTES);
  while (attributes.next())
    if (attributes.type === NFQA.PACKET_HDR) header = Buffer.from(attributes.bytes());
    else if (attributes.type === NFQA.MARK) mark = attributes.u32be();
    else if (attributes.type === NFQA.IFINDEX_INDEV) device = attributes.u32be();
    else if (attributes.type === NFQA.IFINDEX_PHYSINDEV) port = attributes.u32be();
    else if (attributes.type === NFQA.PAYLOAD) bytes = Buffer.from(attributes.bytes());
  // struct nfqnl_msg_packet_hdr: be32 packet_id, be16 hw_protocol, u8 hook.
  if (header === undefined) return undefined;
  const isPrerouting = header[6] === NF_INET_PRE_ROUTING;
  return { id: header.readUInt32BE(0), isPrerouting, inputDevice: port ?? device, mark, bytes };
}
