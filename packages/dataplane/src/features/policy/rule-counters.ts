import { compareStrings } from "@bulrush/base";
import type { CountedRule, NftConnection } from "@bulrush/nftables";

/** The packets and bytes that one rule matched, summed over both IP families and all hooks. */
export interface RuleCounter {
  /** The tier name, or "" for profile and endpoint rules that belong to no tier. */
  readonly tier: string;
  /** The rule's owner, such as "np/default/allow-dns", "gnp/base" or "profile NAME". Empty for endpoint chain rules. */
  readonly policy: string;
  readonly direction: "ingress" | "egress";
  /** The rule's nftables comment, such as "rule 0", "End of tier default" or "Connection limit". */
  readonly rule: string;
  readonly packets: bigint;
  readonly bytes: bigint;
}

const FAMILIES = ["ip", "ip6"] as const;
const TABLE = "calico";

/** Patterns for the chain names that render/names.ts generates. */
const POLICY_CHAIN = /^(?:raw|mangle|filter)-cali-(pi|po|pri|pro)-(.+)$/;
/** The chain of a run of tiers holds a part of its endpoints' rules. */
const ENDPOINT_CHAIN = /^(?:raw|mangle|filter)-cali-(tw|fw|tl|fl|tr|fr|th|fh|thfw|fhfw|ri|ro)-/;
const GROUP_CHAIN = /^(?:raw|mangle|filter)-cali-(gi|go)-/;
const INGRESS: ReadonlySet<string> = new Set(["pi", "pri", "tw", "tl", "tr", "fh", "fhfw", "ri"]);
const TIER_START = "Start of tier ";
const TIER_END = "End of tier ";

/**
 * Reads the counters of policy, profile and endpoint rules from the kernel, sorted by tier, policy, direction and rule.
 * A counter resets when its rule is rewritten. Tiers are derived from the comments in endpoint chains.
 *
 * @throws NftError if the rules cannot be listed.
 */
export function readRuleCounters(nft: Pick<NftConnection, "rules">): RuleCounter[] {
  const sums = new Map<string, { -readonly [K in keyof RuleCounter]: RuleCounter[K] }>();
  for (const family of FAMILIES) {
    const rules = nft.rules(family, TABLE);
    const tiers = tiersOf(rules);
    for (const counted of rules) {
      const counter = counterOf(counted, tiers);
      if (counter === undefined) continue;
      const key = [counter.tier, counter.policy, counter.direction, counter.rule].join("\u0000");
      const sum = sums.get(key);
      if (sum === undefined) sums.set(key, { ...counter });
      else {
        sum.packets += counter.packets;
        sum.bytes += counter.bytes;
      }
    }
  }
  return [...sums].sort(([a], [b]) => compareStrings(a, b)).map(([, counter]) => counter);
}

/** Maps each policy chain to its tier, using the "Start of tier" comment before the jump to the policy or its group. */
function tiersOf(rules: readonly CountedRule[]): ReadonlyMap<string, string> {
  const tiers = new Map<string, string>();
  let chain = "";
  let tier = "";
  for (const { chain: ruleChain, comment, target } of rules) {
    if (ruleChain !== chain) tier = "";
    chain = ruleChain;
    if (comment?.startsWith(TIER_START) === true && ENDPOINT_CHAIN.test(ruleChain))
      tier = comment.slice(TIER_START.length);
    if (target !== undefined && tier !== "") tiers.set(target, tier);
  }
  for (const { chain: group, target } of rules) {
    const tierOfGroup = target !== undefined && GROUP_CHAIN.test(group) ? tiers.get(group) : undefined;
    if (target !== undefined && tierOfGroup !== undefined) tiers.set(target, tierOfGroup);
  }
  return tiers;
}

function counterOf(
  { chain, comment = "", counter }: CountedRule,
  tiers: ReadonlyMap<string, string>,
): RuleCounter | undefined {
  if (counter === undefined || comment === "") return undefined;
  const counts = { rule: comment, packets: counter.packets, bytes: counter.bytes };
  const [, kind = "", name = ""] = POLICY_CHAIN.exec(chain) ?? [];
  if (kind !== "") {
    const direction = INGRESS.has(kind) ? "ingress" : "egress";
    if (kind.startsWith("pr")) return { tier: "", policy: `profile ${name}`, direction, ...counts };
    return { tier: tiers.get(chain) ?? "", policy: name, direction, ...counts };
  }
  const [, endpoint] = ENDPOINT_CHAIN.exec(chain) ?? [];
  if (endpoint === undefined) return undefined;
  const tier = comment.startsWith(TIER_END) ? comment.slice(TIER_END.length) : "";
  return { tier, policy: "", direction: INGRESS.has(endpoint) ? "ingress" : "egress", ...counts };
}

/**
 * Returns at most `limit` counters. Those with the most packets are unchanged. The rest are summed into one `(others)`
 * counter per direction, which preserves the totals.
 */
export function busiest(counters: readonly RuleCounter[], limit: number): RuleCounter[] {
  if (counters.length <= limit) return [...counters];
  const sorted = counters.toSorted((a, b) => (a.packets === b.packets ? 0 : a.packets > b.packets ? -1 : 1));
  const cutoff = Math.max(0, limit - 2);
  const top = sorted.slice(0, cutoff);
  for (const direction of ["ingress", "egress"] as const) {
    const rest = sorted.slice(cutoff).filter((counter) => counter.direction === direction);
    const total = (field: "packets" | "bytes"): bigint => rest.reduce((sum, counter) => sum + counter[field], 0n);
    const totals = { packets: total("packets"), bytes: total("bytes") };
    if (rest.length > 0) top.push({ tier: "", policy: "(others)", direction, rule: "", ...totals });
  }
  return top;
}
