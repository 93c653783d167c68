import { NETLINK_ERROR_CODES, NetlinkError } from "../errors.ts";
import { errnoName } from "../system/errno.ts";
import { AttributeReader } from "./attribute-reader.ts";
import { align4, NLM_F, NLMSG_HEADER_BYTES } from "./header.ts";
import type { MessageReader } from "./message-reader.ts";

/** A decoded NLMSG_ERROR message, which reports the success or failure of a request. */
export interface KernelAck {
  readonly seq: number;
  /** Positive errno value, or 0 on success. */
  readonly errno: number;
  readonly extAck?: string;
  readonly offset?: number;
}

/** Extended acknowledgment attributes (`enum nlmsgerr_attrs` in linux/netlink.h). */
const NLMSGERR_ATTR_MSG = 1;
const NLMSGERR_ATTR_OFFS = 2;

/** Decodes the reader's current NLMSG_ERROR message, including any extended acknowledgment. */
export function decodeKernelAck(message: MessageReader): KernelAck {
  const errno = 0 - message.i32(0);
  if (errno === 0 || (message.flags & NLM_F.ACK_TLVS) === 0) return { seq: message.seq, errno };
  message.requireLength(4 + NLMSG_HEADER_BYTES);
  // The attributes follow an echo of the rejected request, which is only its header if NLM_F_CAPPED is set.
  const echoedBytes = (message.flags & NLM_F.CAPPED) !== 0 ? NLMSG_HEADER_BYTES : message.u32(4);
  message.requireLength(4 + echoedBytes);
  const attributes = new AttributeReader(message.view, message.bodyStart + 4 + align4(echoedBytes), message.bodyEnd);
  const extAck = attributes.find(NLMSGERR_ATTR_MSG)?.string();
  const offset = attributes.find(NLMSGERR_ATTR_OFFS)?.u32();
  return {
    seq: message.seq,
    errno,
    ...(extAck === undefined ? {} : { extAck }),
    ...(offset === undefined ? {} : { offset }),
  };
}

/** Converts a negative acknowledgment into a NETLINK_REFUSED error. */
export function errorFromAck(op: string, ack: KernelAck): NetlinkError {
  const { seq: _, errno, ...data } = ack;
  const name = errnoName(errno);
  const message = `${op} refused: ${data.extAck === undefined ? name : `${name}: ${data.extAck}`}`;
  return new NetlinkError(message, { code: NETLINK_ERROR_CODES.refused, op, errno, errnoName: name, data });
}
