import type { DataplanePolicy, DataplaneProfile, GlobalBGPConfigUpdate, PolicyID, TierInfo } from "@bulrush/proto";
import type { DataplaneState } from "../state/dataplane-state.ts";
import { policyIdText } from "../state/id-text.ts";

/** A tier summary in the form `name: ingress policies | egress policies (default action)`. */
type TierText = string;

/** The dataplane state as plain data, with unordered collections sorted for comparison. */
export interface NormalizedState {
  readonly ipSets: Readonly<Record<string, readonly string[]>>;
  readonly policies: Readonly<Record<string, DataplanePolicy>>;
  readonly profiles: Readonly<Record<string, DataplaneProfile>>;
  readonly workloads: Readonly<Record<string, unknown>>;
  readonly workloadTiers: Readonly<Record<string, readonly TierText[]>>;
  readonly hosts: Readonly<Record<string, unknown>>;
  readonly hostTiers: Readonly<Record<string, Readonly<Record<string, readonly TierText[]>>>>;
  readonly others: Readonly<Record<string, unknown>>;
}

export function normalizeState(state: DataplaneState): NormalizedState {
  return {
    ipSets: record(state.ipSets, (set) => [...set.members].sort()),
    policies: record(state.policies, ({ policy }) => policy),
    profiles: record(state.profiles, (profile) => profile),
    workloads: record(state.workloadEndpoints, ({ endpoint }) => endpoint),
    workloadTiers: record(state.workloadEndpoints, ({ endpoint }) => endpoint.tiers.map(tierText)),
    hosts: record(state.hostEndpoints, (endpoint) => endpoint),
    hostTiers: record(state.hostEndpoints, (endpoint) => ({
      normal: endpoint.tiers.map(tierText),
      forward: endpoint.forward_tiers.map(tierText),
      untracked: endpoint.untracked_tiers.map(tierText),
      preDnat: endpoint.pre_dnat_tiers.map(tierText),
    })),
    others: {
      config: state.config,
      encapsulation: state.encapsulation,
      // An empty BGP configuration is equivalent to no configuration.
      globalBgpConfig: isEmptyBgp(state.globalBgpConfig) ? undefined : state.globalBgpConfig,
      hostMetadata: record(state.hostMetadata, identity),
      ipamPools: record(state.ipamPools, identity),
      serviceAccounts: record(state.serviceAccounts, identity),
      namespaces: record(state.namespaces, identity),
      routes: record(state.routes, identity),
      vteps: record(state.vteps, identity),
      wireguard: record(state.wireguard, identity),
      wireguardV6: record(state.wireguardV6, identity),
      domainTargets: record(state.domainTargets, identity),
      resolvers: state.resolvers,
      services: record(state.services, identity),
    },
  };
}

/** Formats a tier as, for example, `default: pol-1,pol-2 | pol-1 (Deny)`. The GlobalNetworkPolicy kind is omitted. */
function tierText(tier: TierInfo): TierText {
  const names = (ids: readonly PolicyID[]): string =>
    ids.map((id) => (id.kind === "GlobalNetworkPolicy" ? id.name : policyIdText(id))).join();
  return `${tier.name}: ${names(tier.ingress_policies)} | ${names(tier.egress_policies)} (${tier.default_action})`;
}

function identity(value: unknown): unknown {
  return value;
}

function record<V, R>(map: ReadonlyMap<string, V>, convert: (value: V) => R): Record<string, R> {
  return Object.fromEntries([...map].sort(([a], [b]) => (a < b ? -1 : 1)).map(([key, value]) => [key, convert(value)]));
}

function isEmptyBgp(message: GlobalBGPConfigUpdate | undefined): boolean {
  return Object.entries(message ?? {}).every(([field, value]) => field === "msg" || value.length === 0);
}
