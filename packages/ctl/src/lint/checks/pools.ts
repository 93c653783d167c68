import { type Cidr, compareCidrs, containsCidr, formatCidr, maskCidr, parseCidr } from "@bulrush/ip";
import type { ManifestResource } from "@bulrush/convert";
import { isObject } from "@bulrush/model";
import type { LintContext } from "../context.ts";
import type { Warning } from "../warning.ts";

interface Pool {
  readonly entry: ManifestResource;
  readonly cidr: Cidr;
}

/** Warns about overlapping IP pools, which Calico's API rejects. */
export function* poolWarnings({ resources }: LintContext): Iterable<Warning> {
  const pools = resources.flatMap((entry): Pool[] => {
    const { kind, spec } = entry.resource;
    const text = kind === "IPPool" && isObject(spec) ? spec["cidr"] : undefined;
    const cidr = typeof text === "string" ? parseCidr(text) : undefined;
    return cidr === undefined ? [] : [{ entry, cidr: maskCidr(cidr) }];
  });
  // Overlapping CIDRs are always nested, so sorting puts each pool after all pools that contain it.
  const enclosing: Pool[] = [];
  for (const pool of pools.sort((a, b) => compareCidrs(a.cidr, b.cidr))) {
    while (enclosing.length > 0 && !containsPool(enclosing.at(-1), pool)) enclosing.pop();
    const outer = enclosing.at(-1);
    if (outer !== undefined) {
      const { name } = outer.entry.resource.metadata;
      const message = `This pool overlaps IPPool "${name}" (${formatCidr(outer.cidr)}), so addresses may be allocated twice`;
      yield { code: "overlapping-pools", entry: pool.entry, path: ["spec", "cidr"], message };
    }
    enclosing.push(pool);
  }
}

function containsPool(outer: Pool | undefined, inner: Pool): boolean {
  return outer !== undefined && containsCidr(outer.cidr, inner.cidr);
}
