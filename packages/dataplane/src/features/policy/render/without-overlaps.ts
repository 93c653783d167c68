import {
  containsAddress,
  formatCidr,
  maskCidr,
  outermostCidrs,
  parseAddress,
  parseCidr,
  subtractCidrs,
} from "@bulrush/ip";

/** Drops invalid CIDRs and CIDRs that another entry contains, because the kernel rejects overlapping set elements. */
export function withoutOverlaps(texts: readonly string[]): string[] {
  return outermostCidrs(texts.flatMap((text) => parseCidr(text) ?? []).map(maskCidr)).map(formatCidr);
}

/** Returns the CIDRs that cover the addresses of `texts` that are not in `excluded`. Invalid CIDRs are ignored. */
export function withoutCidrs(texts: readonly string[], excluded: readonly string[]): string[] {
  const cidrs = texts.flatMap((text) => parseCidr(text) ?? []);
  const holes = excluded.flatMap((text) => parseCidr(text) ?? []);
  return cidrs.flatMap((cidr) => subtractCidrs(cidr, holes)).map(formatCidr);
}

/** Returns a test for whether an address is in one of the CIDRs. Invalid text matches nothing. */
export function createCidrTest(ranges: readonly string[]): (text: string) => boolean {
  const cidrs = ranges.flatMap((cidr) => parseCidr(cidr) ?? []);
  return (text) => {
    const address = parseAddress(text);
    return address !== undefined && cidrs.some((cidr) => containsAddress(cidr, address));
  };
}
