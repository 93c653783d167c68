import type { Resource } from "@bulrush/model";
import type { Choices } from "@bulrush/testkit";
import { definedFields } from "./defined-fields.ts";
import { type RuleScope, randomRule } from "./random-rule.ts";
import { randomAccountSelector, randomNamespaceSelector, randomSelector } from "./random-selector.ts";
import { NAMESPACES } from "./vocabulary.ts";

/** Tier names that random policies use. The last tier is never created, to test references to a missing tier. */
export const TIERS = ["first", "second", "third", "stray"] as const;
const ORDERS = [undefined, 1, 2, 10, 10, 999.5, 1000, 1001] as const;
/** `order` values for random tiers. All sort after the tier of the test's fixed policies, which has order 0. */
const TIER_ORDERS = [undefined, 1, 5, 5, 500, 1_000_000, 2_000_000] as const;

export const CALICO_POLICY_KINDS = [
  "NetworkPolicy",
  "GlobalNetworkPolicy",
  "StagedNetworkPolicy",
  "StagedGlobalNetworkPolicy",
] as const;
export type CalicoPolicyKind = (typeof CALICO_POLICY_KINDS)[number];

function randomRules(choices: Choices, scope: RuleScope): unknown[] | undefined {
  return choices.maybe(0.75, () =>
    Array.from({ length: choices.between(0, choices.chance(0.1) ? 12 : 4) }, () => randomRule(choices, scope)),
  );
}

/** Generates a Calico policy of the given kind. */
export function randomCalicoPolicy(choices: Choices, kind: CalicoPolicyKind, name: string): Resource {
  const namespaced = !kind.includes("Global");
  const preDnat = !namespaced && choices.chance(0.04);
  const doNotTrack = !namespaced && !preDnat && choices.chance(0.04);
  const spec = definedFields({
    tier: choices.maybe(0.6, () => choices.pick(TIERS)),
    order: choices.pick(ORDERS),
    selector: choices.maybe(0.7, () => randomSelector(choices)),
    serviceAccountSelector: choices.maybe(0.1, () => randomAccountSelector(choices)),
    namespaceSelector: namespaced ? undefined : choices.maybe(0.2, () => randomNamespaceSelector(choices)),
    types: preDnat
      ? ["Ingress"]
      : choices.maybe(0.6, () => choices.pick([["Ingress"], ["Egress"], ["Ingress", "Egress"]])),
    ingress: randomRules(choices, { direction: "ingress", namespaced }),
    egress: preDnat ? undefined : randomRules(choices, { direction: "egress", namespaced }),
    performanceHints: choices.maybe(0.05, () => ["AssumeNeededOnEveryNode"]),
    applyOnForward: preDnat || doNotTrack || (namespaced ? undefined : choices.maybe(0.1, () => true)),
    preDNAT: preDnat || undefined,
    doNotTrack: doNotTrack || undefined,
    stagedAction: kind.startsWith("Staged") ? choices.maybe(0.3, () => "Set") : undefined,
  });
  return {
    apiVersion: "projectcalico.org/v3",
    kind,
    metadata: { name, ...(namespaced && { namespace: choices.pick(NAMESPACES) }) },
    spec: namespaced ? { ...spec, applyOnForward: undefined } : spec,
  };
}

export function randomTier(choices: Choices, name: string): Resource {
  return {
    apiVersion: "projectcalico.org/v3",
    kind: "Tier",
    metadata: { name },
    spec: definedFields({
      order: choices.pick(TIER_ORDERS),
      defaultAction: choices.maybe(0.7, () => choices.pick(["Pass", "Pass", "Deny"])),
    }),
  };
}
