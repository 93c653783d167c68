import { hex } from "../wire/hex.ts";

/**
 * An expression without a codec, which is stored and compared as raw bytes: a queue, an iptables extension, or an
 * unsupported expression of another program.
 */
export interface UnknownExpression {
  readonly name: "unknown";
  readonly kernelName: string;
  readonly data: Uint8Array;
}

export function unknownKey(unknown: UnknownExpression): string {
  return `unknown ${unknown.kernelName} ${hex(unknown.data)}`;
}
