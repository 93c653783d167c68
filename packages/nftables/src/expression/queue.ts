import { invalid } from "../invalid.ts";
import { rawExpression, type UnknownExpression } from "./unknown.ts";

/** NFT_QUEUE_FLAG_BYPASS and NFQ_FLAG_BYPASS: accept the packet if no process has bound the queue. */
const BYPASS = 1;

/**
 * Returns `queue num NUMBER [bypass]`, or the iptables target `-j NFQUEUE --queue-num NUMBER [--queue-bypass]` if `xt`
 * is set. The attributes are those of enum nft_queue_attributes or nft_target_attributes, in the order and with the
 * padding in which the kernel lists them.
 */
export function queueExpression(number: number, { bypass, xt }: { bypass: boolean; xt: boolean }): UnknownExpression {
  if (!Number.isInteger(number) || number < 0 || number > 0xffff) throw invalid("queue number", number);
  const flags = bypass ? BYPASS : 0;
  // Revision 3 of the target takes `struct xt_NFQ_info_v3` in host byte order, padded to 8 bytes.
  const values = xt
    ? [Buffer.from("NFQUEUE\0"), Uint8Array.of(0, 0, 0, 3), new Uint8Array(Uint16Array.of(number, 1, flags, 0).buffer)]
    : [number, 1, flags].map((value) => Uint8Array.of(value >> 8, value & 0xff));
  return rawExpression(xt ? "target" : "queue", values);
}
