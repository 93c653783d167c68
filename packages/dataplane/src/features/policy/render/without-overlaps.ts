import { formatCidr, maskCidr, outermostCidrs, parseCidr } from "@bulrush/ip";

/** Drops invalid CIDRs and CIDRs that another entry contains, because the kernel rejects overlapping set elements. */
export function withoutOverlaps(texts: readonly string[]): string[] {
  return outermostCidrs(texts.flatMap((text) => parseCidr(text) ?? []).map(maskCidr)).map(formatCidr);
}
