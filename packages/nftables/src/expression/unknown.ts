import { MessageWriter } from "@bulrush/netlink";
import { hex } from "../wire/bytes.ts";

/**
 * An expression without a codec, which is stored and compared as raw bytes: a queue, an iptables extension, or an
 * unsupported expression of another program.
 */
export interface UnknownExpression {
  readonly name: "unknown";
  readonly kernelName: string;
  readonly data: Uint8Array;
}

/** Returns an expression whose attributes have the types 1, 2, 3 and so on, with `values` as their payloads. */
export function rawExpression(kernelName: string, values: readonly Uint8Array[]): UnknownExpression {
  const writer = new MessageWriter(64);
  for (const [index, value] of values.entries()) writer.attrBytes(index + 1, value);
  return { name: "unknown", kernelName, data: writer.bytes };
}

export function unknownKey(unknown: UnknownExpression): string {
  return `unknown ${unknown.kernelName} ${hex(unknown.data)}`;
}
