import { NAMESPACE_LABEL, type Rule } from "@bulrush/model";
import type { DataplaneRule } from "@bulrush/proto";
import type { IpSetSpec } from "../sets/ip-set-spec.ts";
import { identifyRules } from "./rule-ids.ts";
import { type ScannedRule, scanRule } from "./scan-rule.ts";
import type { SpecCache } from "./spec-cache.ts";

/** The rules of a policy or profile. */
export interface RuleLists<R = Rule> {
  readonly inbound_rules: readonly R[];
  readonly outbound_rules: readonly R[];
}

/**
 * The directions in which a rule's own end is an endpoint of this host. That end is the destination for
 * ingress and the source for egress.
 */
export interface LocalEnds {
  readonly ingress: boolean;
  readonly egress: boolean;
}

/** The {@link LocalEnds} of rules that see forwarded traffic. */
export const NO_LOCAL_ENDS: LocalEnds = { ingress: false, egress: false };

/** A namespace whose endpoints and network sets are left out of allow rules. */
export interface OmittedNamespace {
  readonly namespace: string;
  /** The `problem` of rules that this changes. */
  readonly reason: string;
}

export interface CompiledRules {
  readonly rules: RuleLists<DataplaneRule>;
  /** The distinct IP sets that the rules reference. */
  readonly sets: readonly IpSetSpec[];
  /**
   * The problem that caused some rules to be replaced with more restrictive rules. Undefined if no rule was replaced.
   */
  readonly problem: string | undefined;
}

/** Deny-all rules, used in place of a missing or rejected profile. */
export const DENY_ALL: RuleLists = { inbound_rules: [{ action: "deny" }], outbound_rules: [{ action: "deny" }] };

/** Returns whether a rule can keep a later policy of its tier from allowing traffic. */
export function mayDeny({ action }: Rule): boolean {
  return Boolean(action) && action !== "allow" && action !== "log";
}

/** Returns the rules of a rejected policy. They allow nothing, and deny only in a direction that has a deny or pass rule. */
export function closedRules({ inbound_rules, outbound_rules }: Partial<RuleLists>): RuleLists {
  return {
    inbound_rules: inbound_rules?.some(mayDeny) ? DENY_ALL.inbound_rules : [],
    outbound_rules: outbound_rules?.some(mayDeny) ? DENY_ALL.outbound_rules : [],
  };
}

/**
 * Converts rules to dataplane rules. It changes no graph state, so the caller can recover if it throws.
 *
 * A rule whose destination is one of the `oversized` Services fails closed for that Service only, because the Service
 * may belong to another tenant: an allow rule matches nothing, and a deny or pass rule denies all ports of its
 * addresses.
 *
 * @param oversized The reason for each such Service.
 */
export function compileRules(
  lists: Partial<RuleLists>,
  seedOf: (direction: "in" | "out") => string,
  cache: SpecCache,
  oversized: ReadonlyMap<string, string>,
  localEnds: LocalEnds = NO_LOCAL_ENDS,
  omitted?: OmittedNamespace,
): CompiledRules {
  const sets = new Map<string, IpSetSpec>();
  let problem: string | undefined;
  const scan = (rule: Rule, localSide: "src" | "dst" | undefined): ScannedRule["rule"] => {
    const service = rule.dst_service && `${rule.dst_service_ns ?? ""}/${rule.dst_service}`;
    let scanned = scanRule(rule, cache, localSide);
    if (service && oversized.has(service)) {
      problem ??= oversized.get(service);
      // An oversized Service has an empty IP set. That is safe for allow and log rules, but not for deny and pass
      // rules.
      if (scanned.rule.action === "deny" || scanned.rule.action === "pass")
        scanned = denyAddresses(scanned, cache.serviceSet(service, false));
    }
    const narrowed = omitted && scanned.rule.action === "allow" && omitNamespace(scanned, omitted.namespace, cache);
    if (narrowed) {
      problem ??= omitted.reason;
      scanned = narrowed;
    }
    for (const spec of scanned.sets) sets.set(spec.id, spec);
    return scanned.rule;
  };
  const inbound = (lists.inbound_rules ?? []).map((rule) => scan(rule, localEnds.ingress ? "dst" : undefined));
  const outbound = (lists.outbound_rules ?? []).map((rule) => scan(rule, localEnds.egress ? "src" : undefined));
  const rules = {
    inbound_rules: identifyRules(seedOf("in"), inbound),
    outbound_rules: identifyRules(seedOf("out"), outbound),
  };
  return { rules, sets: [...sets.values()], problem };
}

/** Returns the text of a selector that leaves out the objects of one namespace. */
export function withoutNamespace(selector: string, namespace: string): string {
  return `${NAMESPACE_LABEL} != "${namespace}" && (${selector})`;
}

const POSITIVE_SETS = [
  "src_ip_set_ids",
  "dst_ip_set_ids",
  "src_named_port_ip_set_ids",
  "dst_named_port_ip_set_ids",
] as const;

/**
 * Excludes the addresses in a Kubernetes namespace from a rule's IP sets. Negated sets stay complete, so the rule can
 * only match less traffic. Returns undefined if no set can contain those addresses.
 */
function omitNamespace(scanned: ScannedRule, namespace: string, cache: SpecCache): ScannedRule | undefined {
  const sets = new Map(scanned.sets.map((spec) => [spec.id, spec]));
  const replaced = new Set<string>();
  const narrow = (id: string): string => {
    const spec = sets.get(id);
    if (spec === undefined || spec.kind === "service" || spec.kind === "node") return id;
    if (spec.selector.restrictions.get(NAMESPACE_LABEL)?.mustHaveOneOfValues?.includes(namespace) === false) return id;
    const addresses = cache.selectorSet(withoutNamespace(spec.selector.text, namespace));
    const whole =
      spec.kind === "selector" ? addresses : cache.namedPortSet(addresses.selector, spec.protocol, [...spec.names]);
    const next = spec.isLocal ? cache.localSet(whole) : whole;
    sets.set(next.id, next);
    replaced.add(id);
    return next.id;
  };
  const rule = { ...scanned.rule };
  for (const field of POSITIVE_SETS) if (rule[field]) rule[field] = rule[field].map(narrow);
  if (replaced.size === 0) return undefined;
  const used = new Set(POSITIVE_SETS.flatMap((field) => [...(rule[field] ?? []), ...(rule[`not_${field}`] ?? [])]));
  return { rule, sets: [...sets.values()].filter(({ id }) => used.has(id) || !replaced.has(id)) };
}

function denyAddresses(scanned: ScannedRule, addresses: IpSetSpec): ScannedRule {
  const { dst_ip_port_set_ids: replaced, ...rule } = scanned.rule;
  return {
    rule: { ...rule, action: "deny", dst_ip_set_ids: [...(rule.dst_ip_set_ids ?? []), addresses.id] },
    sets: [...scanned.sets.filter(({ id }) => !replaced?.includes(id)), addresses],
  };
}
