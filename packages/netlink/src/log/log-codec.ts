import type { MessageReader } from "../message/message-reader.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { NFGEN_BYTES, writeNfgen } from "../message/nfgen.ts";
import { NLM_F } from "../message/header.ts";
import type { LogPacket } from "./log-packet.ts";
import { readHeaders } from "./packet-headers.ts";

/** NFLOG message types, with NFNL_SUBSYS_ULOG (4) in the high byte (linux/netfilter/nfnetlink_log.h). */
const NFULNL_MSG_PACKET = (4 << 8) | 0;
const NFULNL_MSG_CONFIG = (4 << 8) | 1;

/** NFLOG packet attributes (`enum nfulnl_attr_type`). */
const NFULA = { PACKET_HDR: 1, MARK: 2, IFINDEX_INDEV: 4, IFINDEX_OUTDEV: 5, PAYLOAD: 9, PREFIX: 10 } as const;

/** NFLOG config attributes (`enum nfulnl_attr_config`), bind command and copy mode. */
const NFULA_CFG = { CMD: 1, MODE: 2, TIMEOUT: 4, QTHRESH: 5 } as const;
const NFULNL_CFG_CMD_BIND = 1;
const NFULNL_COPY_PACKET = 2;

/** The packet count and the timeout, in hundredths of a second, at which the kernel flushes an NFLOG batch. */
const BATCH_PACKETS = 16;
const BATCH_TIMEOUT = 5;

/**
 * Encodes a request that binds an NFLOG group and copies `snapBytes` of each packet. The kernel returns EPERM if
 * another socket in the network namespace has bound the group.
 */
export function writeBindGroup(writer: MessageWriter, seq: number, group: number, snapBytes: number): void {
  writer.message(NFULNL_MSG_CONFIG, NLM_F.REQUEST | NLM_F.ACK, seq);
  writeNfgen(writer, 0, group);
  writer.attrBytes(NFULA_CFG.CMD, new Uint8Array([NFULNL_CFG_CMD_BIND]));
  // struct nfulnl_msg_config_mode: be32 range, u8 mode, u8 padding.
  const mode = new Uint8Array(6);
  new DataView(mode.buffer).setUint32(0, snapBytes);
  mode[4] = NFULNL_COPY_PACKET;
  writer.attrBytes(NFULA_CFG.MODE, mode);
  writer.attrBytes(NFULA_CFG.TIMEOUT, be32(BATCH_TIMEOUT));
  writer.attrBytes(NFULA_CFG.QTHRESH, be32(BATCH_PACKETS));
  writer.endMessage();
}

/** Decodes the current message as an NFLOG packet. Returns `undefined` for other messages and non-IP packets. */
export function decodeLogPacket(message: MessageReader): LogPacket | undefined {
  if (message.type !== NFULNL_MSG_PACKET) return undefined;
  // The NFLOG group is the big-endian `res_id` field of `struct nfgenmsg`.
  const group = (message.u8(2) << 8) | message.u8(3);
  let hook = 0;
  let mark = 0;
  let prefix = "";
  let inDevice: number | undefined;
  let outDevice: number | undefined;
  let headers: ReturnType<typeof readHeaders>;
  const attributes = message.attributes(NFGEN_BYTES);
  while (attributes.next())
    switch (attributes.type) {
      case NFULA.PACKET_HDR:
        // struct nfulnl_msg_packet_hdr: be16 hw_protocol, u8 hook.
        attributes.u16be();
        hook = attributes.bytes()[2] ?? 0;
        break;
      case NFULA.MARK:
        mark = attributes.u32be();
        break;
      case NFULA.IFINDEX_INDEV:
        inDevice = attributes.u32be();
        break;
      case NFULA.IFINDEX_OUTDEV:
        outDevice = attributes.u32be();
        break;
      case NFULA.PREFIX:
        prefix = attributes.string();
        break;
      case NFULA.PAYLOAD:
        headers = readHeaders(attributes.bytes());
        break;
      default:
    }
  if (headers === undefined) return undefined;
  return {
    group,
    prefix,
    hook,
    mark,
    ...(inDevice === undefined ? {} : { inDevice }),
    ...(outDevice === undefined ? {} : { outDevice }),
    ...headers,
  };
}

function be32(value: number): Uint8Array {
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, value);
  return bytes;
}
