import { formatKey, type Key, type PolicyKey } from "@bulrush/model";
import type { Choices } from "@bulrush/testkit";
import { type CalcGraphConfig, DEFAULT_CALC_CONFIG } from "../../graph/config.ts";
import { HOST, type KV } from "../harness.ts";
import type { View } from "./contents.ts";
import {
  randomBlock,
  randomNode,
  randomPool,
  randomSetting,
  randomVtepSetting,
  randomWireguard,
} from "./random-address-plan.ts";
import { PROFILES, randomHostEndpoint, randomNetworkSet, randomWorkload } from "./random-endpoint.ts";
import { KINDS, randomPolicy, randomProfileRules, randomTier, TIERS } from "./random-policy.ts";
import { focusedRule } from "./random-rule.ts";
import {
  randomBgpConfig,
  randomFelixConfig,
  randomProfile,
  randomProfileLabels,
  randomService,
  randomSlice,
} from "./random-resource.ts";

/**
 * One test input to a calculation graph. Steps are independent, so any step can be removed when minimizing a failing
 * sequence.
 */
export type Step =
  | { readonly set: KV }
  | { readonly drop: Key }
  | { readonly status: "resync" | "in-sync" | "wait-for-ready" }
  | { readonly flush: true };

export interface Sequence {
  readonly steps: readonly Step[];
  /** Maximum number of updates per batch. A status change or flush ends a batch early. */
  readonly batch: number;
  readonly view: Omit<View, "contents">;
}

type KVGenerator = (d: Choices) => KV;

/** Weighted generators of the resources that affect policy. */
const POLICY_KINDS: readonly (readonly [number, KVGenerator])[] = [
  [8, randomWorkload],
  [3, randomHostEndpoint],
  [3, randomNetworkSet],
  [8, (d) => randomPolicy(d)],
  [2, randomTier],
  [2, randomProfileRules],
  [3, randomProfile],
  [1, randomProfileLabels],
  [3, randomSlice],
  [3, randomNode],
];

const ALL_KINDS: readonly (readonly [number, KVGenerator])[] = [
  ...POLICY_KINDS,
  [1, randomService],
  [2, randomPool],
  [2, randomBlock],
  [1, randomWireguard],
  [1, randomSetting],
  [3, randomVtepSetting],
  [1, randomBgpConfig],
  [1, randomFelixConfig],
];

function randomKV(d: Choices, kinds: readonly (readonly [number, KVGenerator])[]): KV {
  let roll = d.below(kinds.reduce((sum, [weight]) => sum + weight, 0));
  for (const [weight, generate] of kinds) {
    if (roll < weight) return generate(d);
    roll -= weight;
  }
  return randomPolicy(d);
}

/**
 * Returns random datastore contents for verdict tests. Most tiers and profiles exist and pass traffic, so that flows do
 * not all end in the default deny.
 */
export function randomContents(d: Choices): KV[] {
  const uniformRules = (action: "allow" | "deny"): KV["value"] => ({
    inbound_rules: [{ action }],
    outbound_rules: [{ action }],
  });
  const tiers = TIERS.filter(() => d.chance(0.95)).map((name): KV => {
    const defaultAction = d.chance(0.85) ? "Pass" : "Deny";
    return { key: { type: "Tier", name }, value: { order: d.below(3), defaultAction } };
  });
  const profiles = PROFILES.filter(() => d.chance(0.7)).map(
    (name): KV => ({ key: { type: "ProfileRules", name }, value: uniformRules(d.chance(0.9) ? "allow" : "deny") }),
  );
  const policies = Array.from({ length: d.below(8) }, () => randomPolicy(d, focusedRule));
  const others = Array.from({ length: 5 + d.below(20) }, () => randomKV(d, POLICY_KINDS));
  // If a key is repeated, the last value wins.
  return [...others, ...policies, ...tiers, ...profiles];
}

function randomConfig(d: Choices): CalcGraphConfig {
  const isRouting = d.chance(0.7);
  const enabled = (p: number): boolean => isRouting && d.chance(p);
  return {
    dnsTrustedServers: ["k8s-service:ns1/svc-1", "fd01::1"],
    limits: DEFAULT_CALC_CONFIG.limits,
    allowSpoofedSources: d.chance(0.2),
    alwaysFailClosed: false,
    routeSource: d.pick(["CalicoIPAM", "CalicoIPAM", "WorkloadIPs"]),
    ipipEnabled: enabled(0.5),
    vxlanEnabled: enabled(0.6),
    vxlanEnabledV6: enabled(0.4),
    wireguardEnabled: enabled(0.3),
    noEncapNeeded: enabled(0.3),
    programClusterRoutes: d.pick(["Enabled", "Disabled", "EnabledIPIPOnly", "EnabledNoEncapOnly"]),
    explicitIPIPEnabled: d.pick([undefined, undefined, true, false]),
    explicitVXLANEnabled: d.pick([undefined, undefined, true, false]),
  };
}

/**
 * Returns a random sequence of additions, changes, deletions, duplicate updates, status changes and flushes. The
 * sequence reaches in-sync at a random step and ends with a flush.
 */
export function randomSequence(d: Choices): Sequence {
  const isAllHosts = d.chance(0.15);
  const view = isAllHosts
    ? { hostname: "*", config: DEFAULT_CALC_CONFIG }
    : { hostname: HOST, config: randomConfig(d) };
  const kinds = d.chance(0.4) ? POLICY_KINDS : ALL_KINDS;
  const live = new Map<string, KV>();
  const steps: Step[] = [];
  const set = (kv: KV): void => {
    live.set(formatKey(kv.key), kv);
    steps.push({ set: kv });
  };
  const length = 5 + d.below(d.chance(0.03) ? 300 : 60);
  const syncAt = d.below(length);
  for (let i = 0; i < length; i++) {
    if (i === syncAt) steps.push({ status: "in-sync" });
    const existing = d.chance(0.35) && live.size > 0 ? d.pick([...live.values()]) : undefined;
    if (existing === undefined) {
      set(randomKV(d, kinds));
    } else if (existing.key.type === "Policy" && d.chance(0.2)) {
      // Replace the policy with a copy of another kind, so that only the kind changes in endpoint policy lists.
      live.delete(formatKey(existing.key));
      steps.push({ drop: existing.key });
      set({ key: withOtherKind(d, existing.key), value: existing.value });
    } else if (d.chance(0.5)) set(mutate(d, existing, kinds));
    // Resend an equal but distinct object, as a datastore does during a resync.
    else if (d.chance(0.2)) set({ key: existing.key, value: structuredClone(existing.value) });
    else {
      live.delete(formatKey(existing.key));
      steps.push({ drop: existing.key });
      if (d.chance(0.2)) steps.push({ drop: existing.key });
    }
    if (d.chance(0.12)) steps.push({ flush: true });
    if (d.chance(0.03)) steps.push({ status: d.pick(i >= syncAt ? ["resync", "in-sync"] : ["resync"]) });
  }
  steps.push({ status: "in-sync" }, { flush: true });
  return { steps, view, batch: d.pick([1, 1, 4]) };
}

/** Returns a policy key with the same name and namespace but a different kind. */
function withOtherKind(d: Choices, key: PolicyKey): PolicyKey {
  const kinds = KINDS.filter(([kind, namespaced]) => kind !== key.kind && namespaced === (key.namespace !== ""));
  return { ...key, kind: d.pick(kinds)[0] };
}

/** Returns `kv` with some fields replaced by fields of another random value of the same type. */
function mutate(d: Choices, kv: KV, kinds: readonly (readonly [number, KVGenerator])[]): KV {
  const type = (entry: KV): string => (entry.key.type === "Resource" ? entry.key.kind : entry.key.type);
  for (let attempts = 0; attempts < 60; attempts++) {
    const other = randomKV(d, kinds);
    if (type(other) !== type(kv)) continue;
    const { key, value } = kv;
    if (typeof value !== "object" || value instanceof Map || key.type === "Resource") {
      if (formatKey(other.key) === formatKey(key)) return other;
      continue;
    }
    // Random mutations skip these fields, because they must stay consistent with the datastore key or each other.
    const fixed = new Set([
      "cidr",
      "namespace",
      "allocations",
      "attributes",
      "untracked",
      "pre_dnat",
      "ipip",
      "ipip_mode",
    ]);
    const fields = d.subset(Object.keys(other.value).filter((field) => !fixed.has(field)));
    const next = new Map(Object.entries(value));
    for (const field of fields) next.set(field, (other.value as unknown as Record<string, unknown>)[field]);
    return { key, value: Object.fromEntries(next) as unknown as KV["value"] };
  }
  return kv;
}
