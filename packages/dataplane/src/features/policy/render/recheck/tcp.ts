import type { Family } from "@bulrush/ip";
import type { ChainState, Operand, Statement } from "@bulrush/nftables";
import type { MarkBits } from "../../../../config/dataplane-config.ts";
import { rule } from "../layer.ts";
import { clearMark, equals, isProtocol, match, meta, setMark } from "../statements.ts";

/** Bits of byte 13 of the TCP header (RFC 9293, section 3.1). */
export const FLAG = { fin: 0x01, syn: 0x02, rst: 0x04, psh: 0x08, ack: 0x10 } as const;
const FLAGS: Operand = { kind: "raw", offset: 13, bytes: 1 };
/** The upper half of this byte is the length of the TCP header, in words of 4 bytes. */
const DATA_OFFSET: Operand = { kind: "raw", offset: 12, bytes: 1 };
const HEADER_WORDS = [5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15];

export const IS_TCP: Statement = isProtocol("tcp");

/** Matches TCP packets that have any of the flags. */
export function hasFlag(mask: number): Statement[] {
  return [IS_TCP, match(FLAGS, "!=", { kind: "masked", mask, value: 0 })];
}

/** Matches TCP packets that have none of the flags. */
export function lacksFlags(mask: number): Statement[] {
  return [IS_TCP, match(FLAGS, "==", { kind: "masked", mask, value: 0 })];
}

/** Matches the first packet of a handshake. */
export const OPENS: readonly Statement[] = [
  IS_TCP,
  match(FLAGS, "==", { kind: "masked", mask: FLAG.syn + FLAG.ack, value: FLAG.syn }),
];

/** Matches the packets that close a connection. */
export const CLOSES: readonly Statement[] = hasFlag(FLAG.fin + FLAG.rst);

export const NO_DATA_CHAIN = "cali-no-data";

/**
 * Renders the chain that sets the scratch0 mark if a TCP packet has no data, and otherwise clears it. Rules cannot
 * subtract, so each length of the header has its own. IP options and extension headers count as data.
 */
export function noDataChain(family: Family, { scratch0 }: MarkBits): ChainState {
  const ipHeaderBytes = family === 4 ? 20 : 40;
  const rules = HEADER_WORDS.map((words) =>
    rule(
      equals(meta("length"), ipHeaderBytes + 4 * words),
      match(DATA_OFFSET, "==", { kind: "masked", mask: 0xf0, value: words << 4 }),
      setMark(scratch0),
    ),
  );
  return { name: NO_DATA_CHAIN, rules: [rule(clearMark(scratch0)), ...rules] };
}
