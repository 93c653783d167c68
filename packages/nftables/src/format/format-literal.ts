import type { Literal, Operand } from "../statement.ts";
import { hex } from "../wire/bytes.ts";
import { protocolNumber, protocolText } from "../wire/protocol.ts";
import { FIB_TYPES, operandShape } from "../compile/operand-shape.ts";

/** Quotes a string for nft. nft has no escape sequences, so embedded double quotes become apostrophes. */
export function quoted(text: string): string {
  return `"${text.replaceAll('"', "'")}"`;
}

export function hex32(value: number): string {
  return `0x${(value >>> 0).toString(16).padStart(8, "0")}`;
}

/** Formats a value in the nft syntax for the operand's type. */
export function formatLiteral(operand: Operand, value: Literal): string {
  switch (operand.kind) {
    case "meta":
      if (operand.key === "iifname" || operand.key === "oifname") return quoted(String(value));
      if (["iif", "oif", "iiftype", "length", "skuid"].includes(operand.key)) return String(value);
      if (operand.key === "mark" || operand.key === "priority") return typeof value === "number" ? hex32(value) : value;
      if (operand.key === "l4proto") return protocolText(protocolNumber(value) ?? 0);
      return value === 2 ? "ipv4" : value === 10 ? "ipv6" : String(value);
    case "ct":
      if (operand.key === "direction") return value === 0 ? "original" : value === 1 ? "reply" : String(value);
      return typeof value === "number" && !operand.key.includes(" proto-") ? `0x${value.toString(16)}` : String(value);
    case "fib":
      if (operand.result === "oif" || typeof value === "string") return String(value);
      return Object.entries(FIB_TYPES).find(([, number]) => number === value)?.[0] ?? String(value);
    case "payload":
      if (operand.field === "icmpv6 taddr") return hex(operandShape(operand).encode(value));
      if (operand.field === "icmp type-code") return `0x${Number(value).toString(16).padStart(4, "0")}`;
      return String(value);
    case "raw":
    case "constant":
    case "concat":
      return String(value);
  }
}
