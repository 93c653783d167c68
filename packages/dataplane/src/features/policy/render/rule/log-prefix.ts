import type { PolicyID } from "@bulrush/proto";
import { SHORT_KINDS } from "../names.ts";

/** Maximum log prefix length: the kernel's 127 bytes (NF_LOG_PREFIXLEN minus the NUL) minus the trailing ": ". */
const MAX_PREFIX = 125;

/** The policy or profile that a rule belongs to. */
export type RuleOwner =
  | { readonly kind: "policy"; readonly id: PolicyID; readonly tier: string }
  | { readonly kind: "profile"; readonly name: string };

/**
 * Expands the `LogPrefix` template: `%t` is the tier, `%k` the policy kind, `%n` the name, and `%p` the namespace and
 * name. Any other `%` is literal and there is no escape, so `%%t` is `%` followed by the tier. The result ends in ": "
 * unless the template is empty.
 */
export function logPrefix(template: string, owner: RuleOwner): string {
  if (template === "") return "";
  const values =
    owner.kind === "policy"
      ? {
          t: owner.tier,
          k: SHORT_KINDS[owner.id.kind],
          n: owner.id.name,
          p: owner.id.namespace === "" ? owner.id.name : `${owner.id.namespace}/${owner.id.name}`,
        }
      : { t: "", k: "pro", n: owner.name, p: owner.name };
  const text = template.replace(/%([tknp])/g, (_whole, placeholder: "t" | "k" | "n" | "p") => values[placeholder]);
  return `${printable(text).slice(0, MAX_PREFIX)}: `;
}

/** Replaces quotes, backslashes, and control and non-ASCII characters, which would corrupt nft's text output. */
function printable(text: string): string {
  return text.replace(/[^ -~]|["\\]/g, "_");
}
