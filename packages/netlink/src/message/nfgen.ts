import type { MessageWriter } from "./message-writer.ts";

/** Size of `struct nfgenmsg`, the header of every netfilter message (linux/netfilter/nfnetlink.h). */
export const NFGEN_BYTES = 4;

/** Encodes `struct nfgenmsg`. In batch begin and end messages, `resource` is the nfnetlink subsystem. */
export function writeNfgen(writer: MessageWriter, family: number, resource = 0): void {
  writer.u8(family);
  writer.u8(0);
  writer.u16be(resource);
}
