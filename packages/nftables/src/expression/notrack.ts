import type { ExpressionCodec } from "./codec.ts";

/** Disables connection tracking for the packet. */
export interface NotrackExpression {
  readonly name: "notrack";
}

export const NOTRACK_CODEC: ExpressionCodec<NotrackExpression> = {
  attributes: {},
  write() {},
  read: () => ({ name: "notrack" }),
  key: () => "notrack",
};
