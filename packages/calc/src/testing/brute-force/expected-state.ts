import { entriesOf, isLocal, type View } from "./contents.ts";
import { expectedDomainTargets } from "./domain-targets.ts";
import { expectedHost, expectedWorkload } from "./endpoints.ts";
import { expectedConfig, expectedEncapsulation, expectedPassthrough } from "./passthrough.ts";
import { type Plain, plain, plainRule } from "./plain.ts";
import { activePolicies, activeProfiles, tierOf } from "./policies.ts";
import { expectedRoutes } from "./routes.ts";
import { expectedRule, setsOf, withSetDomains } from "./rules.ts";
import { expectedSet, type SetSpec, setId } from "./sets.ts";
import { expectedVteps } from "./vteps.ts";
import type { Rule } from "@bulrush/model";
import { normalizeSelector } from "@bulrush/selector";

/**
 * Computes the expected dataplane state from scratch by matching every endpoint against every policy and IP set. This
 * test oracle is independent of the graph, apart from the selector and IP address parsers.
 *
 * @param synced Whether the datastore has reached in-sync. Endpoints and configuration are omitted until then.
 */
export function expectedState(view: View, synced: boolean): Record<string, Plain> {
  const { contents } = view;
  const policies = activePolicies(view);
  const rules = new Map(entriesOf(contents, "ProfileRules").map(([key, value]) => [key.name, value]));
  const profiles = [...activeProfiles(view)].map((name) => ({ name, value: rules.get(name) }));
  const used = [...policies.map(({ policy }) => policy), ...profiles.map(({ value }) => value)]
    .flatMap((lists) => [...(lists?.inbound_rules ?? []), ...(lists?.outbound_rules ?? [])])
    .flatMap(setsOf);
  const sets = new Map<string, SetSpec>(used.map((spec) => [setId(spec), spec]));
  const isExpected = (key: { readonly hostname: string }): boolean => synced && isLocal(view, key.hostname);
  const host = (name: string): string => (view.hostname === "*" ? `${name}/` : "");
  const sections = {
    ipSets: Object.fromEntries([...sets].map(([id, spec]) => [id, expectedSet(view, spec)])),
    policies: Object.fromEntries(
      policies.map(({ key, policy }) => [
        key.namespace === "" ? `${key.kind}/${key.name}` : `${key.kind}/${key.namespace}/${key.name}`,
        {
          inbound_rules: expectedRules(policy.inbound_rules),
          outbound_rules: expectedRules(withSetDomains(contents, policy)),
          untracked: policy.untracked ?? false,
          pre_dnat: policy.pre_dnat ?? false,
          namespace: policy.namespace ?? "",
          tier: tierOf(policy),
          original_selector: normalizeSelector(policy.selector),
          ...(policy.annotations && { annotations: policy.annotations }),
          perf_hints: policy.performance_hints ?? [],
        },
      ]),
    ),
    profiles: Object.fromEntries(
      profiles.map(({ name, value }) => [
        name,
        {
          // A missing profile denies all traffic.
          inbound_rules: expectedRules(value?.inbound_rules ?? [{ action: "deny" }]),
          outbound_rules: expectedRules(value?.outbound_rules ?? [{ action: "deny" }]),
        },
      ]),
    ),
    workloadEndpoints: Object.fromEntries(
      entriesOf(contents, "WorkloadEndpoint")
        .filter(([key]) => isExpected(key))
        .map(([key, value]) => [
          `${host(key.hostname)}${key.orchestrator}/${key.workload}/${key.endpoint}`,
          expectedWorkload(view, value),
        ]),
    ),
    hostEndpoints: Object.fromEntries(
      entriesOf(contents, "HostEndpoint")
        .filter(([key]) => isExpected(key))
        .map(([key, value]) => [`${host(key.hostname)}${key.endpoint}`, expectedHost(view, value)]),
    ),
    routes: expectedRoutes(view),
    vteps: expectedVteps(view),
    ...expectedPassthrough(view),
    ...(synced && { encapsulation: expectedEncapsulation(view), config: expectedConfig(view) }),
  };
  const enforced = Object.entries(sections.policies).flatMap(([id, policy]) => (id.startsWith("Staged") ? [] : policy));
  const hasDomains = [...enforced, ...Object.values(sections.profiles)].some(({ outbound_rules }) =>
    outbound_rules.some((rule) => Object.hasOwn(rule as object, "dst_domains")),
  );
  return plain({ ...sections, ...(hasDomains ? expectedDomainTargets(view) : { domainTargets: {} }) }) as Record<
    string,
    Plain
  >;
}

function expectedRules(rules: readonly Rule[]): Plain[] {
  return rules.map((rule) => {
    // Caching is safe because the conversion depends only on the rule.
    let expected = ruleCache.get(rule);
    if (expected === undefined) ruleCache.set(rule, (expected = plainRule(expectedRule(rule))));
    return expected;
  });
}

const ruleCache = new WeakMap<Rule, Plain>();
