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
const NFULA = { IFINDEX_INDEV: 4, IFINDEX_PHYSINDEV: 6, PAYLOAD: 9, PREFIX: 10 } as const;

/** NFLOG config attributes (`enum nfulnl_attr_config`), bind command and copy mode. */
const NFULA_CFG = { CMD: 1, MODE: 2, QTHRESH: 5 } as const;
const NFULNL_CFG_CMD_BIND = 1;
const NFULNL_COPY_PACKET = 2;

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
  // Without batching, a packet can be read before any event that follows it.
  writer.attrU32be(NFULA_CFG.QTHRESH, 1);
  writer.endMessage();
}

/** Decodes the current message as an NFLOG packet. Returns `undefined` for other messages and non-IP packets. */
export function decodeLogPacket(message: MessageReader): LogPacket | undefined {
  if (message.type !== NFULNL_MSG_PACKET) return undefined;
  const attributes = message.attributes(NFGEN_BYTES);
  const bytes = attributes.find(NFULA.PAYLOAD)?.bytes();
  const headers = bytes && readHeaders(bytes);
  if (bytes === undefined || headers === undefined) return undefined;
  const inputDevice = (attributes.find(NFULA.IFINDEX_PHYSINDEV) ?? attributes.find(NFULA.IFINDEX_INDEV))?.u32be();
  return {
    bytes,
    prefix: attributes.find(NFULA.PREFIX)?.string() ?? "",
    ...headers,
    ...(inputDevice && { inputDevice }),
  };
}
