import { addCount, compareStrings } from "@bulrush/base";
import type { DataplaneState, StateWorkload } from "@bulrush/calc";
import type { Address } from "@bulrush/ip";
import type { DataplaneHostEndpoint } from "@bulrush/proto";
import { endAddresses, type Explainer, type FlowEnd, hostEndpointNode, type ResolvedEnd } from "@bulrush/verdict";
import type { AddressMemberships } from "./address-memberships.ts";
import { hostChains, type EndpointPolicies } from "./policy-chain.ts";

/** A workload endpoint or host endpoint in one state. */
export interface AnalyzedEndpoint {
  /** The workload endpoint's ID as text, or `hostendpoint:node/name`. */
  readonly id: string;
  readonly end: FlowEnd;
  readonly resolved: ResolvedEnd;
  /** The first IPv4 and IPv6 addresses, which flow evaluation uses. */
  readonly addresses: readonly Address[];
  readonly chain: EndpointPolicies;
  /** The policies of the host endpoints that the endpoint's traffic may traverse. */
  readonly hosts: readonly EndpointPolicies[];
}

/** One endpoint in each of the classified states, or undefined where it does not exist. */
export type EndpointVersions = readonly (AnalyzedEndpoint | undefined)[];

/**
 * Groups workload and host endpoints into classes that policy treats identically in every state. Workloads come
 * first, and the order is deterministic. Each host endpoint is a class of its own. A pod that replaces another pod
 * of its workload counts as a version of that pod.
 *
 * @param nodeKeyOf Separates workloads whose nodes give different results. `index` is that of the state.
 */
export function classifyEndpoints(
  explainers: readonly Explainer[],
  memberships: AddressMemberships,
  nodeKeyOf: (endpoint: AnalyzedEndpoint, index: number) => unknown,
): readonly (readonly EndpointVersions[])[] {
  const workloads = versionsOf(explainers, (state) =>
    [...state.workloadEndpoints].map(([id, workload]) => workloadEndpoint(state, id, workload)),
  );
  const hosts = versionsOf(explainers, (state) =>
    [...state.hostEndpoints].map(([id, host]) => hostEndpoint(state, id, host)),
  );
  const keyOf = (endpoint: AnalyzedEndpoint | undefined, i: number): unknown => {
    if (endpoint === undefined) return null;
    return [endpoint.chain, endpoint.addresses.map((address) => memberships.keyOf(address)), nodeKeyOf(endpoint, i)];
  };
  const classes = Map.groupBy(workloads, (versions) => JSON.stringify(versions.map(keyOf)));
  return [...classes.values(), ...hosts.map((host) => [host])];
}

function versionsOf(
  explainers: readonly Explainer[],
  list: (state: DataplaneState) => readonly AnalyzedEndpoint[],
): EndpointVersions[] {
  const byState = explainers.map(({ state }) => new Map(list(state).map((endpoint) => [endpoint.id, endpoint])));
  const rows = new Map<string, (AnalyzedEndpoint | undefined)[]>();
  for (const [i, explainer] of explainers.entries()) {
    const ordinals = new Map<string, number>();
    for (const endpoint of [...(byState[i]?.values() ?? [])].sort((a, b) => compareStrings(a.id, b.id))) {
      let key = endpoint.id;
      const { workload } = endpoint.resolved;
      if (workload !== undefined && !byState.every((endpoints) => endpoints.has(endpoint.id))) {
        const owner = explainer.ownerOf(workload.id);
        key = `${owner} ${addCount(ordinals, owner, 1)}`;
      }
      const row = rows.get(key) ?? explainers.map(() => undefined);
      rows.set(key, row.with(i, endpoint));
    }
  }
  return [...rows.values()];
}

function workloadEndpoint(state: DataplaneState, id: string, workload: StateWorkload): AnalyzedEndpoint {
  const resolved = { workload, host: undefined, address: undefined };
  const { tiers, profile_ids, state: attributes } = workload.endpoint;
  // A profile without rules, such as that of a ServiceAccount, decides nothing and must not separate endpoints.
  const profiles = profile_ids.filter((name) => {
    const profile = state.profiles.get(name);
    return profile !== undefined && profile.inbound_rules.length + profile.outbound_rules.length > 0;
  });
  const chain = { tiers, profiles, attributes };
  const hosts = hostChains(state, workload.id.hostname, false);
  return { id, end: { endpoint: workload.id }, resolved, addresses: addressesOf(state, resolved), chain, hosts };
}

function hostEndpoint(state: DataplaneState, id: string, endpoint: DataplaneHostEndpoint): AnalyzedEndpoint {
  const { tiers, untracked_tiers, pre_dnat_tiers, forward_tiers } = endpoint;
  const host = { name: hostEndpointNode(id), endpoint: id };
  const resolved = { workload: undefined, host, address: undefined };
  return {
    id: `hostendpoint:${id}`,
    end: { hostEndpoint: id },
    resolved,
    addresses: addressesOf(state, resolved),
    chain: {
      tiers: [...untracked_tiers, ...pre_dnat_tiers, ...tiers, ...forward_tiers],
      profiles: endpoint.profile_ids,
      // Once the lists are concatenated, only their lengths show which stage, such as pre-DNAT, a policy belongs to.
      attributes: JSON.stringify([untracked_tiers.length, pre_dnat_tiers.length, tiers.length, forward_tiers.length]),
    },
    hosts: hostChains(state, host.name, true),
  };
}

function addressesOf(state: DataplaneState, end: ResolvedEnd): readonly Address[] {
  const addresses = endAddresses(state, end);
  return [addresses[4], addresses[6]].filter((address) => address !== undefined);
}
