import { hex } from "../wire/hex.ts";

/**
 * An unsupported expression written by another program. It is stored as raw bytes and never equals a desired
 * expression.
 */
export interface UnknownExpression {
  readonly name: "unknown";
  readonly kernelName: string;
  readonly data: Uint8Array;
}

export function unknownKey(unknown: UnknownExpression): string {
  return `unknown ${unknown.kernelName} ${hex(unknown.data)}`;
}
