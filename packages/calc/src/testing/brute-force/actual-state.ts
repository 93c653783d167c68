import type { DataplaneRule } from "@bulrush/proto";
import type { DataplaneState } from "../../state/dataplane-state.ts";
import { type Plain, plain, plainRule } from "./plain.ts";

/** Converts the dataplane state to the format that {@link expectedState} returns. */
export function actualState(state: DataplaneState, synced: boolean): Record<string, Plain> {
  const lists = (owner: { inbound_rules: readonly DataplaneRule[]; outbound_rules: readonly DataplaneRule[] }) => ({
    inbound_rules: owner.inbound_rules.map(ruleOf),
    outbound_rules: owner.outbound_rules.map(ruleOf),
  });
  const mapValues = <V>(map: ReadonlyMap<string, V>, convert: (value: V) => unknown): Record<string, unknown> =>
    Object.fromEntries([...map].map(([key, value]) => [key, convert(value)]));
  const raw = state.config?.source_to_raw_config;
  const sections = {
    ipSets: mapValues(state.ipSets, ({ type, members }) => ({ type, members })),
    policies: mapValues(state.policies, ({ policy }) => ({ ...policy, ...lists(policy) })),
    profiles: mapValues(state.profiles, (profile) => ({ ...profile, ...lists(profile) })),
    workloadEndpoints: mapValues(state.workloadEndpoints, ({ endpoint }) => endpoint),
    hostEndpoints: mapValues(state.hostEndpoints, (endpoint) => endpoint),
    // Route types are flags, so their order is not significant.
    routes: mapValues(state.routes, (route) => ({ ...route, types: route.types.toSorted() })),
    vteps: state.vteps,
    hostMetadata: state.hostMetadata,
    ipamPools: state.ipamPools,
    services: state.services,
    domainTargets: state.domainTargets,
    resolvers: state.resolvers,
    serviceAccounts: state.serviceAccounts,
    namespaces: state.namespaces,
    wireguard: state.wireguard,
    wireguardV6: state.wireguardV6,
    globalBgpConfig: state.globalBgpConfig ?? NO_BGP_CONFIG,
    ...((synced || state.encapsulation !== undefined) && { encapsulation: state.encapsulation ?? null }),
    ...((synced || state.config !== undefined) && {
      config: {
        global: raw?.get("global") ?? new Map(),
        selector: raw?.get("selector") ?? new Map(),
        host: raw?.get("host") ?? new Map(),
        merged: state.config?.config ?? null,
      },
    }),
  };
  return plain(sections) as Record<string, Plain>;
}

/** The BGP configuration that applies until the dataplane receives a GlobalBGPConfigUpdate. */
const NO_BGP_CONFIG = {
  msg: "GlobalBGPConfigUpdate",
  service_cluster_cidrs: [],
  service_external_cidrs: [],
  service_loadbalancer_cidrs: [],
};

const ruleCache = new WeakMap<DataplaneRule, Plain>();

function ruleOf(rule: DataplaneRule): Plain {
  let cached = ruleCache.get(rule);
  if (cached === undefined) ruleCache.set(rule, (cached = plainRule(rule)));
  return cached;
}
