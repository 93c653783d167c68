import type { Verdict } from "../statement.ts";
import { readData, formatNftVerdict, writeValue, writeVerdict } from "../wire/data-value.ts";
import { hex } from "../wire/bytes.ts";
import type { ExpressionCodec } from "./codec.ts";

/** Loads a constant into a register. A verdict is loaded into register 0, which ends the rule. */
export interface ImmediateExpression {
  readonly name: "immediate";
  readonly dreg: number;
  /** The constant or verdict, or `undefined` for an unsupported verdict written by another program. */
  readonly data: Uint8Array | Verdict | undefined;
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_immediate_attributes. */
const NFTA_IMMEDIATE = { DREG: 1, DATA: 2 } as const;

export const IMMEDIATE_CODEC: ExpressionCodec<ImmediateExpression> = {
  attributes: NFTA_IMMEDIATE,
  write(writer, immediate) {
    writer.attrU32be(NFTA_IMMEDIATE.DREG, immediate.dreg);
    if (immediate.data instanceof Uint8Array) writeValue(writer, NFTA_IMMEDIATE.DATA, immediate.data);
    else if (immediate.data !== undefined) writeVerdict(writer, NFTA_IMMEDIATE.DATA, immediate.data);
  },
  read(attributes) {
    const data = attributes.find(NFTA_IMMEDIATE.DATA);
    return {
      name: "immediate",
      dreg: attributes.find(NFTA_IMMEDIATE.DREG)?.u32be() ?? 0,
      data: data && readData(data),
    };
  },
  key(immediate) {
    const { data, dreg } = immediate;
    if (data === undefined) return `immediate ${dreg} unknown`;
    return `immediate ${dreg} ${data instanceof Uint8Array ? hex(data) : formatNftVerdict(data)}`;
  },
};
