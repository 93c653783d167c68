import { createHash } from "node:crypto";
import { memoize } from "@bulrush/base";
import { policyIdText } from "@bulrush/calc/id-text";
import type { Direction } from "@bulrush/model";
import type { PolicyID } from "@bulrush/proto";
import type { FlowSource } from "../../../api/flow-record.ts";
import { SHORT_KINDS, shortPolicyId } from "./names.ts";

/** NFLOG group numbers for endpoint ingress and egress. They are the same as Calico's. */
export const FLOW_LOG_GROUPS: Readonly<Record<Direction, number>> = { ingress: 1, egress: 2 };

const FORMAT_TAG = "B1";
const SEPARATOR = "|";
/** Characters of a tier's name in an NFLOG prefix, which must fit the kernel's 127 bytes (NF_LOG_PREFIXLEN). */
const MAX_TIER = 40;
/** Characters of a policy's name in a log prefix. Longer text is truncated. */
const MAX_POLICY = 60;

/**
 * Formats an NFLOG prefix as `B1|verdict|direction|tier|policy|rule`. Long names are truncated and end in `~` and a
 * short hash, so that they stay distinct.
 */
export function formatFlowPrefix({ direction, policy, rule, tier, verdict }: FlowSource): string {
  const codes = [verdict === "deny" ? "D" : "L", direction === "ingress" ? "I" : "E"];
  return [FORMAT_TAG, ...codes, loggedTierName(tier), loggedPolicyName(policy), rule].join(SEPARATOR);
}

/** Parses an NFLOG prefix. Returns `undefined` if `formatFlowPrefix()` did not produce it. */
export function parseFlowPrefix(prefix: string): FlowSource | undefined {
  const [tag, verdict, directionCode, tier, policy, rule, ...extra] = prefix.split(SEPARATOR);
  if (tag !== FORMAT_TAG || tier === undefined || policy === undefined || rule === undefined || extra.length > 0)
    return undefined;
  if ((verdict !== "D" && verdict !== "L") || (directionCode !== "I" && directionCode !== "E")) return undefined;
  return {
    verdict: verdict === "D" ? "deny" : "log",
    direction: directionCode === "I" ? "ingress" : "egress",
    tier,
    policy,
    rule,
  };
}

/** Returns a tier's name as it appears in a prefix. */
export function loggedTierName(tier: string): string {
  return truncate(tier, MAX_TIER);
}

const loggedPolicyName = memoize(1024, (name: string) => truncate(name, MAX_POLICY));

/** Returns the full ID of the policy or profile in a prefix. A truncated name is looked up among the active policies. */
export function loggedPolicyId(name: string, active: () => Iterable<PolicyID>): string {
  for (const id of name.includes("~") ? active() : [])
    if (loggedPolicyName(shortPolicyId(id)) === name) return policyIdText(id);
  const [kind, short] = Object.entries(SHORT_KINDS).find((entry) => name.startsWith(`${entry[1]}/`)) ?? [];
  return short === undefined ? name.replace(" ", "/") : `${kind}${name.slice(short.length)}`;
}

function truncate(name: string, maxLength: number): string {
  const clean = name.replace(/[^ -~]|["\\|]/g, "_");
  if (clean.length <= maxLength && clean === name) return name;
  const hash = createHash("sha256").update(name).digest("base64url").slice(0, 8);
  return `${clean.slice(0, maxLength - hash.length - 1)}~${hash}`;
}
