import type { AttributeReader, MessageWriter } from "@bulrush/netlink";
import type { Verdict } from "../statement.ts";

/** Constants from linux/netfilter/nf_tables.h: enum nft_data_attributes, nft_verdict_attributes. */
export const NFTA_DATA_VALUE = 1;
const NFTA_DATA = { VALUE: NFTA_DATA_VALUE, VERDICT: 2 } as const;
const NFTA_VERDICT = { CODE: 1, CHAIN: 2 } as const;

/** Verdict codes from `enum nft_verdicts` and linux/netfilter.h. */
const VERDICT_CODES: Readonly<Record<Verdict["kind"], number>> = {
  drop: 0,
  accept: 1,
  continue: -1,
  jump: -3,
  goto: -4,
  return: -5,
};
const VERDICT_KINDS = new Map(Object.entries(VERDICT_CODES).map(([kind, code]) => [code, kind as Verdict["kind"]]));

/** Writes an attribute that holds a value for a register. */
export function writeValue(writer: MessageWriter, attribute: number, bytes: Uint8Array): void {
  const nest = writer.nest(attribute);
  writer.attrBytes(NFTA_DATA.VALUE, bytes);
  writer.endNest(nest);
}

export function writeVerdict(writer: MessageWriter, attribute: number, verdict: Verdict): void {
  const data = writer.nest(attribute);
  const nest = writer.nest(NFTA_DATA.VERDICT);
  writer.attrU32be(NFTA_VERDICT.CODE, VERDICT_CODES[verdict.kind]);
  if (verdict.kind === "jump" || verdict.kind === "goto") writer.attrString(NFTA_VERDICT.CHAIN, verdict.chain);
  writer.endNest(nest);
  writer.endNest(data);
}

/** Decodes a data attribute as a copy of its bytes or as a verdict. Returns `undefined` for an unsupported verdict. */
export function readData(attribute: AttributeReader): Uint8Array | Verdict | undefined {
  const nested = attribute.nested();
  while (nested.next()) {
    if (nested.type === NFTA_DATA.VALUE) return nested.bytes().slice();
    if (nested.type === NFTA_DATA.VERDICT) return readVerdict(nested.nested());
  }
  return undefined;
}

/** Decodes a data attribute as bytes. Returns an empty array if the attribute is missing or has no value. */
export function readValue(attribute: AttributeReader | undefined): Uint8Array {
  const data = attribute && readData(attribute);
  return data instanceof Uint8Array ? data : new Uint8Array(0);
}

function readVerdict(attributes: AttributeReader): Verdict | undefined {
  const kind = VERDICT_KINDS.get((attributes.find(NFTA_VERDICT.CODE)?.u32be() ?? 0) | 0);
  if (kind === "jump" || kind === "goto") return { kind, chain: attributes.find(NFTA_VERDICT.CHAIN)?.string() ?? "" };
  return kind && { kind };
}

/** Formats a verdict in nft syntax. */
export function formatNftVerdict(verdict: Verdict): string {
  return verdict.kind === "jump" || verdict.kind === "goto" ? `${verdict.kind} ${verdict.chain}` : verdict.kind;
}
