import { containsAddress, formatCidr, maskCidr, outermostCidrs, parseAddress, parseCidr } from "@bulrush/ip";

/** Drops invalid CIDRs and CIDRs that another entry contains, because the kernel rejects overlapping set elements. */
export function withoutOverlaps(texts: readonly string[]): string[] {
  return outermostCidrs(texts.flatMap((text) => parseCidr(text) ?? []).map(maskCidr)).map(formatCidr);
}

/** Returns a test for whether an address is in one of the CIDRs. Invalid text matches nothing. */
export function createCidrTest(ranges: readonly string[]): (text: string) => boolean {
  const cidrs = ranges.flatMap((cidr) => parseCidr(cidr) ?? []);
  return (text) => {
    const address = parseAddress(text);
    return address !== undefined && cidrs.some((cidr) => containsAddress(cidr, address));
  };
}
