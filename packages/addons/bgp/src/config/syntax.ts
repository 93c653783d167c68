/** Pieces of BIRD's configuration language. */
import { type Cidr, formatCidr } from "@bulrush/ip";

/** A statement, or a falsy value for one that does not apply. */
export type Line = string | false | 0 | undefined;

export function block(head: string, lines: readonly Line[]): string {
  const body = [`${head} {`, ...lines.filter(Boolean)].join("\n");
  return `${body.replaceAll("\n", "\n  ")}\n}`;
}

/** Returns the condition that `subject` is in a set. BIRD cannot infer the type of an empty set. */
export function isIn(subject: string, members: readonly string[]): string {
  return members.length === 0 ? "false" : `${subject} ~ [${members.join(members.length > 4 ? ",\n  " : ", ")}]`;
}

export function netIs(cidrs: readonly Cidr[]): string {
  return isIn("net", cidrs.map(formatCidr));
}

export function netWithin(cidrs: readonly Cidr[]): string {
  return isIn(
    "net",
    cidrs.map((cidr) => `${formatCidr(cidr)}+`),
  );
}

/** Returns the attribute and the literal of a standard or large community. */
export function communityOf(text: string): { attribute: string; literal: string } {
  const parts = text.split(":").map(Number);
  return { attribute: parts.length === 2 ? "bgp_community" : "bgp_large_community", literal: `(${parts.join(", ")})` };
}

export function addCommunity(text: string): string {
  const { attribute, literal } = communityOf(text);
  return `${attribute}.add(${literal});`;
}

/** Encodes a route priority, of which the lowest wins, as Calico does. */
export function localPreference(priority: number): number {
  return 2 ** 31 - 1 - priority;
}
