import type { Family } from "@bulrush/ip";
import type { SetShape } from "@bulrush/nftables";
import type { ConstantSet } from "../../../../kernel/nftables/constant-set.ts";
import { boundedName } from "../names.ts";
import { address, addressKey, match } from "../statements.ts";
import { anyOf, type FieldMatch } from "./net-match.ts";

/** The name prefix of the sets that hold addresses learned from DNS. */
export const DOMAIN_SET_PREFIX = "cali-dns-";

/**
 * Returns the set for a domain name pattern. Its elements are `pod address . resolved address`, so an address opens
 * only for the pod that looked it up. In the set's name, `_` stands for `*`.
 */
export function domainSet(pattern: string, family: Family): SetShape {
  const name = boundedName(DOMAIN_SET_PREFIX, pattern.replace("*", "_"));
  return { name, key: [addressKey(family), addressKey(family)], interval: false, timeout: true };
}

/** Matches if the packet's source has resolved a name that matches one of the patterns to the packet's destination. */
export function matchDomainNames(patterns: readonly string[], family: Family): FieldMatch {
  const addresses = { kind: "concat", parts: [address("src", family), address("dst", family)] } as const;
  return anyOf(
    patterns.map((pattern) => {
      const shape = domainSet(pattern, family);
      const set: ConstantSet = { kind: "set", name: shape.name, contents: { ...shape, elements: new Set() } };
      return [match(addresses, "==", set)];
    }),
  );
}
