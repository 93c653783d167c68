import { writeSync } from "node:fs";
import type { NetlinkError } from "../errors.ts";
import { NETLINK_NETFILTER, NLM_F } from "../message/header.ts";
import type { MessageReader } from "../message/message-reader.ts";
import { MessageWriter } from "../message/message-writer.ts";
import { NFGEN_BYTES, writeNfgen } from "../message/nfgen.ts";
import { openMonitor, sendSubscription } from "../socket/open-monitor.ts";
import { errnoOf, systemError } from "../system/errno.ts";

/** Message types, attributes and values from linux/netfilter/nfnetlink_queue.h. NFNL_SUBSYS_QUEUE is 3. */
const NFQNL_MSG = { PACKET: 0x300, VERDICT: 0x301, CONFIG: 0x302, VERDICT_BATCH: 0x303 } as const;
const NFQA = { PACKET_HDR: 1, VERDICT_HDR: 2, MARK: 3, IFINDEX_INDEV: 5, IFINDEX_PHYSINDEV: 7, PAYLOAD: 10 } as const;
const NFQA_CFG = { CMD: 1, PARAMS: 2, QUEUE_MAXLEN: 3 } as const;
const NFQNL_CFG_CMD_BIND = 1;
const NFQNL_COPY_PACKET = 2;
const NF_VERDICT = { drop: 0, accept: 1 } as const;
/** Also NF_BR_PRE_ROUTING. */
const NF_INET_PRE_ROUTING = 0;

/** Bytes copied of each packet. With its attributes, a packet must fit in the monitor's 64 KiB buffer. */
const COPY_BYTES = 60_000;
const MAX_QUEUED_PACKETS = 4096;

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
  readonly release: (verdict: keyof typeof NF_VERDICT) => void;
}

export interface PacketQueueOptions {
  /** The NFQUEUE number, from 0 to 65535. */
  readonly queue: number;
  /** How much of each packet to copy. Default: 60,000 bytes. */
  readonly copyBytes?: number;
  /** Receives a packet, which the kernel holds until it is released. Packets may be released in any order. */
  readonly onPacket: (packet: QueuedPacket) => void;
  /** Called when an unrecoverable error has closed the queue. */
  readonly onError: (error: NetlinkError) => void;
}

export interface PacketQueue {
  /** Unbinds the queue. The kernel drops the packets that it still holds. */
  close(): Promise<void>;
}

/**
 * Binds an NFQUEUE in the current network namespace. If the queue is full, the kernel drops further packets, so
 * that none passes unseen. Occupies one libuv thread pool thread until closed.
 *
 * @throws NetlinkError NETLINK_REFUSED if another process has bound the queue (EPERM) or the kernel lacks NFQUEUE.
 */
export function openPacketQueue({ copyBytes = COPY_BYTES, onError, onPacket, queue }: PacketQueueOptions): PacketQueue {
  const writer = new MessageWriter(128);
  let socket = -1;
  let held = 0;

  function release(id: number, action: keyof typeof NF_VERDICT): void {
    if (monitor.isClosing) return;
    // A batch verdict also covers earlier packets, so that a lost message cannot leave a packet in the queue.
    const isBatch = --held === 0 && action === "accept";
    writer.reset();
    writer.message(isBatch ? NFQNL_MSG.VERDICT_BATCH : NFQNL_MSG.VERDICT, NLM_F.REQUEST, 0);
    writeNfgen(writer, 0, queue);
    const verdict = Buffer.alloc(8);
    verdict.writeUInt32BE(NF_VERDICT[action]);
    verdict.writeUInt32BE(id, 4);
    writer.attrBytes(NFQA.VERDICT_HDR, verdict);
    writer.endMessage();
    try {
      writeSync(socket, writer.bytes);
    } catch (error) {
      void monitor.close();
      onError(systemError(`Release a packet from NFQUEUE ${queue}`, errnoOf(error)));
    }
  }

  const monitor = openMonitor({
    protocol: NETLINK_NETFILTER,
    groups: 0,
    subscribe(fd) {
      socket = fd;
      writeBind(writer, queue, copyBytes);
      sendSubscription(fd, `Bind NFQUEUE ${queue}`, writer.bytes);
    },
    onDatagram(reader) {
      while (!monitor.isClosing && reader.next()) {
        const packet = decodePacket(reader);
        if (packet === undefined) continue;
        const { id, ...fields } = packet;
        held++;
        onPacket({ ...fields, release: (action) => release(id, action) });
      }
    },
    onBurst() {},
    onError,
  });
  return { close: () => monitor.close() };
}

function writeBind(writer: MessageWriter, queue: number, copyBytes: number): void {
  writer.message(NFQNL_MSG.CONFIG, NLM_F.REQUEST | NLM_F.ACK, 1);
  writeNfgen(writer, 0, queue);
  writer.attrBytes(NFQA_CFG.CMD, Uint8Array.of(NFQNL_CFG_CMD_BIND, 0, 0, 0));
  // struct nfqnl_msg_config_params: be32 range, u8 mode.
  writer.attrBytes(NFQA_CFG.PARAMS, Uint8Array.of(0, 0, copyBytes >> 8, copyBytes & 0xff, NFQNL_COPY_PACKET));
  writer.attrU32be(NFQA_CFG.QUEUE_MAXLEN, MAX_QUEUED_PACKETS);
  writer.endMessage();
}

function decodePacket(message: MessageReader): (Omit<QueuedPacket, "release"> & { readonly id: number }) | undefined {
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
