import { copyString } from "@bulrush/base";
import { canonicalCidr, type Family, parseIPv4 } from "@bulrush/ip";
import { protocolNumber } from "@bulrush/nftables";
import type { IPSetType } from "@bulrush/proto";

/** An IP set member, converted to an nftables set element. */
export interface ParsedMember {
  readonly family: Family;
  /** The kernel set for the member: `main` (hash set) for a single address, `net` (interval set) for a wider CIDR. */
  readonly part: "main" | "net";
  /** The member in nftables element syntax. */
  readonly element: string;
}

/**
 * Parses an IP set member: "10.0.0.1", "10.0.0.1/32", "10.0.0.0/8" or, for IP_AND_PORT, "10.0.0.1,tcp:8080". Returns
 * `undefined` if the member is invalid for the set type.
 */
export function parseMember(type: IPSetType, member: string): ParsedMember | undefined {
  const comma = type === "IP_AND_PORT" ? member.indexOf(",") : member.length;
  const address = parseAddressMember(member.slice(0, comma));
  if (type !== "IP_AND_PORT") return type === "IP" && address?.part === "net" ? undefined : address;
  const port = /^,([a-z0-9]+):([0-9]{1,5})$/.exec(member.slice(comma));
  if (comma < 0 || port === null || address === undefined || address.part === "net") return undefined;
  const [, protocol = "", number = ""] = port;
  if (protocolNumber(protocol) === undefined || Number(number) > 0xffff) return undefined;
  // `join` returns a flat string. A template would allocate a tree of fragments for each member.
  return { family: address.family, part: "main", element: [address.element, protocol, number].join(" . ") };
}

/** Returns the set element if the member is a single IPv4 address. This is the fast path for the most common case. */
export function parseIpv4Host(text: string): string | undefined {
  const host = text.endsWith("/32") ? text.slice(0, -3) : text;
  return parseIPv4(host) === undefined ? undefined : copyString(host);
}

function parseAddressMember(text: string): ParsedMember | undefined {
  const host = parseIpv4Host(text);
  if (host !== undefined) return { family: 4, part: "main", element: host };
  const cidr = canonicalCidr(text);
  if (cidr === undefined) return undefined;
  const slash = cidr.indexOf("/");
  const family = cidr.includes(":") ? 6 : 4;
  const isHost = Number(cidr.slice(slash + 1)) === (family === 4 ? 32 : 128);
  return isHost ? { family, part: "main", element: cidr.slice(0, slash) } : { family, part: "net", element: cidr };
}
