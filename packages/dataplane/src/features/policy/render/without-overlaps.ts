import { type Cidr, compareCidrs, containsCidr, formatCidr, maskCidr, parseCidr } from "@bulrush/ip";

/** Drops invalid CIDRs and CIDRs that another entry contains, because the kernel rejects overlapping set elements. */
export function withoutOverlaps(texts: readonly string[]): string[] {
  const cidrs: Cidr[] = [];
  for (const text of texts) {
    const cidr = parseCidr(text);
    if (cidr !== undefined) cidrs.push(maskCidr(cidr));
  }
  const disjoint: Cidr[] = [];
  for (const cidr of cidrs.sort(compareCidrs)) {
    const last = disjoint.at(-1);
    if (last === undefined || !containsCidr(last, cidr)) disjoint.push(cidr);
  }
  return disjoint.map(formatCidr);
}
