import { type Cidr, compareCidrs, containsCidr, formatCidr, maskCidr, parseCidr } from "@bulrush/ip";
import { isObject, type Resource } from "@bulrush/model";
import type { LintContext } from "../context.ts";
import type { Warning } from "../warning.ts";

/** An IPPool and its masked CIDR. */
interface Pool<Entry> {
  readonly entry: Entry;
  readonly cidr: Cidr;
}

/** Warns about overlapping IP pools, which `apply` and Calico's API reject. */
export function* poolWarnings({ resources, stored }: LintContext): Iterable<Warning> {
  for (const [inner, outer] of overlappingPools(resources))
    yield { code: "overlapping-pools", entry: inner.entry, path: ["spec", "cidr"], message: overlapMessage(outer) };
  const storedCidrs = stored.flatMap(({ key }) => (key.type === "IPPool" && parseCidr(key.cidr)) || []);
  for (const entry of storedCidrs.length > 0 ? resources : []) {
    const cidr = poolCidr(entry.resource);
    const other = cidr && storedCidrs.find((pool) => containsCidr(pool, cidr) || containsCidr(cidr, pool));
    if (other === undefined) continue;
    const message = `This pool overlaps the IPPool for ${formatCidr(other)}, so addresses may be allocated twice`;
    yield { code: "overlapping-pools", entry, path: ["spec", "cidr"], message };
  }
}

export function overlapMessage({ entry, cidr }: Pool<{ readonly resource: Resource }>): string {
  return `This pool overlaps IPPool "${entry.resource.metadata.name}" (${formatCidr(cidr)}), so addresses may be allocated twice`;
}

/** Returns the masked CIDR of an IPPool, or undefined for other kinds and invalid CIDRs. */
export function poolCidr({ kind, spec }: Resource): Cidr | undefined {
  const text = kind === "IPPool" && isObject(spec) ? spec["cidr"] : undefined;
  const cidr = typeof text === "string" ? parseCidr(text) : undefined;
  return cidr && maskCidr(cidr);
}

/** Pairs each pool with the smallest pool that contains it. Every pool that overlaps another is in some pair. */
export function* overlappingPools<Entry extends { readonly resource: Resource }>(
  entries: readonly Entry[],
): Iterable<readonly [inner: Pool<Entry>, outer: Pool<Entry>]> {
  const pools = entries.flatMap((entry) => {
    const cidr = poolCidr(entry.resource);
    return cidr === undefined ? [] : [{ entry, cidr }];
  });
  // Overlapping CIDRs are always nested, so sorting puts each pool after all pools that contain it.
  const enclosing: Pool<Entry>[] = [];
  for (const pool of pools.sort((a, b) => compareCidrs(a.cidr, b.cidr))) {
    enclosing.length = enclosing.findLastIndex(({ cidr }) => containsCidr(cidr, pool.cidr)) + 1;
    const outer = enclosing.at(-1);
    if (outer !== undefined) yield [pool, outer];
    enclosing.push(pool);
  }
}
