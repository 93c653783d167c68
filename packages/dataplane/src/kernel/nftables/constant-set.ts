import { createHash } from "node:crypto";
import type { KeyField, Right, SetState } from "@bulrush/nftables";

/** Sets whose elements take at most this many characters are named after them, such as `cali-ports-80_443`. */
const MAX_READABLE_NAME = 40;

type ConstantSet = Extract<Right, { kind: "set" }> & { readonly contents: SetState };

/**
 * Returns a reference to a set that is named after its elements, which must be canonical, sorted and disjoint.
 * `DesiredTable` programs the set while a rule references it.
 *
 * Unlike an anonymous set, it is shared by all rules with the same list. That matters because the kernel searches a
 * table's sets linearly. It is also filled before its rules take effect (stage-transaction.ts).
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
