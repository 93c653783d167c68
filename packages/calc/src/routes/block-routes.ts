import { type Cidr, cidrOf, formatCidr, maskCidr, parseCidr } from "@bulrush/ip";
import { type Block, blockOwner } from "@bulrush/model";

/** A CIDR and the node that hosts its workloads. */
export interface BlockRoute {
  readonly cidr: Cidr;
  readonly node: string;
}

/**
 * Returns the routes of an IPAM block, keyed by CIDR: one to the node with affinity for the block, and one for each
 * address that another node has borrowed.
 */
export function blockRoutes(text: string, block: Block): Map<string, BlockRoute> {
  const out = new Map<string, BlockRoute>();
  const parsed = parseCidr(text);
  if (parsed === undefined) return out;
  const cidr = maskCidr(parsed);
  const owner = blockOwner(block.affinity);
  if (owner !== undefined) out.set(formatCidr(cidr), { cidr, node: owner });
  for (const [ordinal, index] of (block.allocations ?? []).entries()) {
    if (index === null || index === undefined) continue;
    const node = block.attributes[index]?.secondary?.["node"];
    if (!node || node === owner) continue;
    const address = cidrOf({ family: cidr.family, words: addOffset(cidr.words, ordinal) });
    out.set(formatCidr(address), { cidr: address, node });
  }
  return out;
}

/** Adds `count` to an IP address represented as 32-bit words. */
function addOffset(words: readonly number[], count: number): number[] {
  const out = [...words];
  let carry = count;
  for (let i = out.length - 1; i >= 0 && carry > 0; i--) {
    const sum = (out[i] ?? 0) + carry;
    out[i] = sum >>> 0;
    carry = sum > 0xffffffff ? 1 : 0;
  }
  return out;
}
