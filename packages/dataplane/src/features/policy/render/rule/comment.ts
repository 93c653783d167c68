import { memoize } from "@bulrush/base";
import type { DataplaneRule } from "@bulrush/proto";

/** The maximum length of an nft rule comment. */
const MAX_COMMENT = 128;

/** Formats a rule's comment from its index in the policy, which identifies its counter, and its annotations. */
export function ruleComment(index: number, rule: DataplaneRule): string {
  const label = indexLabel(index);
  const annotations = rule.metadata?.annotations;
  if (annotations === undefined || annotations.size === 0) return label;
  const parts = [label];
  for (const [key, value] of annotations) parts.push(`${key}=${value}`);
  return sanitizeComment(parts.join(" "));
}

/** Cache of "rule N" strings, which are the entire comment of most rules. */
const indexLabel = memoize(1024, (index: number): string => `rule ${index}`);

/** Replaces characters that are unsafe in an nft comment with `_`, and truncates the text to the maximum length. */
export function sanitizeComment(text: string): string {
  return text.replace(/[^A-Za-z0-9_ @%+=:,./-]/g, "_").slice(0, MAX_COMMENT);
}
