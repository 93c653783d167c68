/** Translates valid BGPFilters to BIRD functions. */
import { hash } from "node:crypto";
import { type Cidr, formatCidr, maxPrefixLength } from "@bulrush/ip";
import { type BGPFilterRule, parseAsNumber } from "@bulrush/model";
import { networksOf } from "./resources.ts";
import type { PlannedSession } from "./sessions.ts";
import { addCommunity, block, communityOf, localPreference } from "./syntax.ts";

/** Defines each function once, however many sessions call it. */
export class Filters {
  readonly definitions: Map<string, string> = new Map();

  /** Returns the calls that apply a session's filters. They return true if no rule matches. */
  calls({ filters, address, as, localAs }: PlannedSession, direction: "import" | "export"): string[] {
    const field = `${direction}V${address.family}` as const;
    return filters.flatMap(({ metadata: { name }, spec }) => {
      const rules = spec?.[field] ?? [];
      if (rules.length === 0) return [];
      // A symbol has at most 64 characters.
      const symbol = `${field}_${name.replaceAll(/\W/g, "_").slice(0, 32)}_${hash("sha256", name).slice(0, 16)}`;
      if (!this.definitions.has(symbol))
        this.definitions.set(
          symbol,
          block(`function ${symbol}(bool is_ibgp)`, [...rules.map(ruleText), "return true;"]),
        );
      return `${symbol}(${as === localAs})`;
    });
  }
}

function ruleText(rule: BGPFilterRule): string {
  const path = (rule.asPathPrefix ?? []).map(parseAsNumber);
  // Reading an attribute that a route lacks would be an error, which rejects the route.
  const conditions = [
    ...networksOf([rule.cidr]).map((cidr) => prefixCondition(cidr, rule)),
    rule.source && "source = RTS_BGP",
    rule.interface && `ifname ~ "${rule.interface}"`,
    rule.peerType && `is_ibgp = ${rule.peerType === "iBGP"}`,
    ...(rule.communities?.values ?? []).map(communityOf).map(({ attribute, literal }) => `${literal} ~ ${attribute}`),
    path.length > 0 && `defined(bgp_path) && bgp_path ~ [= ${path.join(" ")} * =]`,
    rule.priority && `defined(bgp_local_pref) && bgp_local_pref = ${localPreference(rule.priority)}`,
  ].filter(Boolean);
  const operations = (rule.operations ?? []).flatMap((operation) => [
    operation.addCommunity?.value && addCommunity(operation.addCommunity.value),
    operation.setPriority?.value && `bgp_local_pref = ${localPreference(operation.setPriority.value)};`,
    ...(operation.prependASPath?.prefix ?? []).toReversed().map((as) => `bgp_path.prepend(${parseAsNumber(as)});`),
  ]);
  return block(`if ${conditions.join(" && ") || "true"} then`, [...operations, `${rule.action.toLowerCase()};`]);
}

function prefixCondition(cidr: Cidr, { matchOperator, prefixLength }: BGPFilterRule): string {
  const min = Math.max(cidr.prefixLength, prefixLength?.min ?? 0);
  const max = prefixLength?.max ?? maxPrefixLength(cidr.family);
  const lengths = matchOperator?.endsWith("In") ? `{${min},${max}}` : "";
  return `net ${matchOperator?.startsWith("Not") ? "!~" : "~"} [${formatCidr(cidr)}${lengths}]`;
}
