import { createHash } from "node:crypto";
import type { KeyField, Right, SetState } from "@bulrush/nftables";

/** Maximum length of an element list that is spelled out in an nftables set's name, as in `cali-ports-80_443`. */
const MAX_READABLE_NAME = 40;

export type ConstantSet = Extract<Right, { kind: "set" }> & { readonly contents: SetState };

/**
 * Returns a reference to an nftables set whose name is derived from its elements. The elements must be canonical,
 * sorted and disjoint. `DesiredTable` programs the set while a rule references it.
 *
 * Unlike an anonymous set, this set is shared by all rules with the same elements. Sharing matters because the kernel
 * searches a table's sets linearly. The set is also filled before its rules take effect (stage-transaction.ts).
 */
export function constantSet(
  prefix: string,
  key: KeyField,
  interval: boolean,
  elements: readonly string[],
): ConstantSet {
  const text = elements.join("_");
  const isReadable = text.length <= MAX_READABLE_NAME && /^[\w-]+$/.test(text);
  const name = `${prefix}-${isReadable ? text : createHash("sha256").update(text).digest("base64url")}`;
  return { kind: "set", name, contents: { name, key: [key], interval, elements: new Set(elements) } };
}

export function isConstantSet(right: Right): right is ConstantSet {
  return "contents" in right;
}
