import { createHash } from "node:crypto";
import type { FlowSource } from "../../../api/flow-record.ts";
import type { Direction } from "./names.ts";

/** NFLOG group numbers for endpoint ingress and egress. They are the same as Calico's. */
export const FLOW_LOG_GROUPS: Readonly<Record<Direction, number>> = { ingress: 1, egress: 2 };

const FORMAT_TAG = "B1";
const SEPARATOR = "|";
/** Length limits for tier and policy names, so that an NFLOG prefix fits the kernel's 127 bytes (NF_LOG_PREFIXLEN). */
const MAX_TIER = 40;
const MAX_POLICY = 60;

/**
 * Formats an NFLOG prefix as `B1|verdict|direction|tier|policy|rule`. Long names are truncated and end in `~` and a
 * short hash, so that they stay distinct.
 */
export function formatFlowPrefix({ direction, policy, rule, tier, verdict }: FlowSource): string {
  const directionCode = direction === "ingress" ? "I" : "E";
  return [
    FORMAT_TAG,
    verdict === "deny" ? "D" : "L",
    directionCode,
    truncate(tier, MAX_TIER),
    truncate(policy, MAX_POLICY),
    rule,
  ].join(SEPARATOR);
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

function truncate(name: string, maxLength: number): string {
  const clean = name.replace(/[^ -~]|["\\|]/g, "_");
  if (clean.length <= maxLength && clean === name) return name;
  const hash = createHash("sha256").update(name).digest("base64url").slice(0, 8);
  return `${clean.slice(0, maxLength - hash.length - 1)}~${hash}`;
}
