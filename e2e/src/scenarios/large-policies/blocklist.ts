import type { Resource } from "@bulrush/model";
import { calico } from "../../harness/resources.ts";

/** An entry of a blocklist, an address that it covers, and a neighboring address that no entry covers. */
interface Entry {
  readonly net: string;
  readonly listed: string;
  readonly unlisted: string;
}

/** A blocklist of `size` entries, spread evenly over `sets` GlobalNetworkSets. */
export interface Blocklist {
  readonly name: string;
  readonly size: number;
  readonly sets: number;
  entry(index: number): Entry;
}

/** Each index has its own /24 of 32.0.0.0/3. Multiplying by an odd number shuffles them without collisions. */
function ipv4(index: number, host: number): string {
  const block = Math.imul(index, 0x9e3779b1) & 0x1f_ffff;
  return `${32 + (block >> 16)}.${(block >> 8) & 255}.${block & 255}.${host}`;
}

function ipv6(index: number, subnet: number, host: string): string {
  return `2001:db8:${(0x1000 + (index & 0x7fff)).toString(16)}:${(0x1000 + (index >> 15) * 2 + subnet).toString(16)}::${host}`;
}

export const ipv4Host = (i: number): Entry => ({
  net: `${ipv4(i, 77)}/32`,
  listed: ipv4(i, 77),
  unlisted: ipv4(i, 78),
});

export const ipv4Cidr = (i: number): Entry => ({
  net: `${ipv4(i, 64)}/${26 + (i % 5)}`,
  listed: ipv4(i, 66),
  unlisted: ipv4(i, 130),
});

export const ipv6Host = (i: number): Entry => ({
  net: `${ipv6(i, 0, "7")}/128`,
  listed: ipv6(i, 0, "7"),
  unlisted: ipv6(i, 0, "8"),
});

const ipv6Cidr = (i: number): Entry => ({
  net: `${ipv6(i, 0, "")}/64`,
  listed: ipv6(i, 0, "7"),
  unlisted: ipv6(i, 1, "7"),
});

/** Half IPv4 addresses, and CIDRs and IPv6. A tenth of the entries lie inside the CIDR that comes before them. */
export function mixed(index: number): Entry {
  const kind = index % 10;
  if (kind === 6) return { ...ipv4Cidr(index - 1), net: `${ipv4(index - 1, 65)}/32` };
  return ({ 5: ipv4Cidr, 7: ipv4Cidr, 8: ipv6Host, 9: ipv6Cidr }[kind] ?? ipv4Host)(index);
}

/** Returns the entries of one of the sets. Neighboring entries are in different sets, so overlaps span sets. */
export function entriesOf(list: Blocklist, set: number): Entry[] {
  return Array.from({ length: Math.ceil((list.size - set) / list.sets) }, (_, i) => list.entry(set + i * list.sets));
}

export function networkSet(set: number, entries: readonly Entry[]): Resource {
  return calico("GlobalNetworkSet", `feed-${set}`, { nets: entries.map(({ net }) => net) }, { feed: "bad" });
}

export function blockPolicy(selector: string): Resource {
  return calico("GlobalNetworkPolicy", "blocklist", {
    order: 10,
    selector: "role == 'server'",
    types: ["Ingress"],
    ingress: [{ action: "Deny", source: { selector } }, { action: "Allow" }],
  });
}
