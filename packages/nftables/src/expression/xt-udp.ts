import { invalid } from "../invalid.ts";
import { rawExpression, type UnknownExpression } from "./unknown.ts";

/**
 * Returns the iptables match `-m udp --dport PORT`. The attributes are those of enum nft_match_attributes
 * (linux/netfilter/nf_tables.h), in the order and with the padding in which the kernel lists them.
 */
export function xtUdpExpression(port: number): UnknownExpression {
  if (!Number.isInteger(port) || port < 0 || port > 0xffff) throw invalid("port", port);
  // `struct xt_udp` has a source port range, a destination port range and flags, and is padded to 16 bytes.
  const info = new Uint8Array(Uint16Array.of(0, 0xffff, port, port, 0, 0, 0, 0).buffer);
  return rawExpression("match", [Buffer.from("udp\0"), new Uint8Array(4), info]);
}
