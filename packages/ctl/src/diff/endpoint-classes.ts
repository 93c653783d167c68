import type { DataplaneState, StateWorkload } from "@bulrush/calc";
import type { FlowEnd } from "@bulrush/explain";
import { type Address, parseAddress } from "@bulrush/ip";
import type { DataplaneHostEndpoint } from "@bulrush/proto";
import { externalAddresses } from "./external-addresses.ts";
import { type Direction, type PolicyChain, chainNames, type StatePair, type ChangeImpact } from "./change-impact.ts";
import type { AddressTraits } from "./address-traits.ts";

/** A group of flow sources or destinations that every policy rule treats alike, both before and after a change. */
export interface EndpointClass {
  /** Display name of the endpoint that represents this group of equivalent endpoints. */
  readonly name: string;
  readonly end: FlowEnd;
  /** A second endpoint from this group of equivalent endpoints, used to evaluate flows within the group. */
  readonly other?: { readonly name: string; readonly end: FlowEnd };
  readonly count: number;
  readonly families: readonly (4 | 6)[];
  /** The directions (ingress, egress) in which the endpoints' policy differs between the old and new cluster states. */
  readonly affectedDirections: readonly Direction[];
  /** Names of the policies and profiles that apply to the endpoints in the old or the new cluster state. */
  readonly policyNames: readonly string[];
}

export interface EndpointClasses {
  readonly classes: readonly EndpointClass[];
  /** IDs of endpoints that exist only in the new state. Added and removed endpoints are not compared. */
  readonly added: readonly string[];
  readonly removed: readonly string[];
}

interface Candidate {
  readonly name: string;
  readonly end: FlowEnd;
  readonly before: PolicyChain;
  readonly after: PolicyChain;
  readonly addresses: readonly Address[];
  /**
   * Serialized attributes, such as host and endpoint state, that must be equal for two endpoints to count as
   * equivalent.
   */
  readonly discriminator: string;
}

/** Groups workloads, host endpoints and external addresses into classes that policy treats identically. */
export function classifyEndpoints(pair: StatePair, traits: AddressTraits, affected: ChangeImpact): EndpointClasses {
  const added: string[] = [];
  const removed: string[] = [];
  const candidates = [
    ...intersectEntries(pair.before.workloadEndpoints, pair.after.workloadEndpoints, added, removed).map(([id, a, b]) =>
      workloadCandidate(pair, id, a, b),
    ),
    ...intersectEntries(pair.before.hostEndpoints, pair.after.hostEndpoints, added, removed).map(([id, a, b]) =>
      hostCandidate(id, a, b),
    ),
  ];
  const byKey = Map.groupBy(candidates, (candidate) => keyOf(candidate, traits));
  const classes = [...byKey.values()].map((members): EndpointClass => {
    const [first, second] = members as [Candidate, ...Candidate[]];
    return {
      name: first.name,
      end: first.end,
      ...(second !== undefined && { other: { name: second.name, end: second.end } }),
      count: members.length,
      families: familiesOf(first),
      affectedDirections: affected.affectedDirections(first.before, first.after),
      policyNames: [...new Set([...chainNames(first.before), ...chainNames(first.after)])],
    };
  });
  const known = new Set<string>();
  for (const state of [pair.before, pair.after]) for (const text of addressesOf(state)) known.add(text);
  for (const { address, network, isUnmatched } of externalAddresses(traits, (text) => known.has(text)))
    classes.push({
      name: isUnmatched
        ? `other addresses (${address})`
        : network === undefined
          ? address
          : `${address} (in ${network})`,
      end: { address },
      count: 1,
      families: [address.includes(":") ? 6 : 4],
      affectedDirections: [],
      policyNames: [],
    });
  return { classes, added, removed };
}

/**
 * Returns the entries whose keys are in both the old and the new map. Appends the other keys to `added` or `removed`.
 */
function intersectEntries<V>(
  before: ReadonlyMap<string, V>,
  after: ReadonlyMap<string, V>,
  added: string[],
  removed: string[],
): (readonly [id: string, before: V, after: V])[] {
  const out: (readonly [string, V, V])[] = [];
  for (const [id, a] of before) {
    const b = after.get(id);
    if (b === undefined) removed.push(id);
    else out.push([id, a, b]);
  }
  for (const id of after.keys()) if (!before.has(id)) added.push(id);
  return out.sort(([a], [b]) => (a < b ? -1 : 1));
}

function workloadCandidate(pair: StatePair, id: string, before: StateWorkload, after: StateWorkload): Candidate {
  const host = before.id.hostname ?? "";
  const hasSingleEndpoint = pair.after.endpointsOfWorkload(before.id.workload).length === 1;
  return {
    name: hasSingleEndpoint ? before.id.workload : id,
    end: { endpoint: before.id },
    before: workloadPolicyChain(pair.before, before),
    after: workloadPolicyChain(pair.after, after),
    addresses: firstAddresses(before),
    // Pods with different discriminators are evaluated separately. The discriminator includes the pod's node if that
    // node has host endpoints, and the pod's own ID if its address changes.
    discriminator: JSON.stringify([
      hasHostEndpoint(pair, host) ? host : "",
      before.endpoint.state,
      after.endpoint.state,
      addressText(before) === addressText(after) ? "" : id,
    ]),
  };
}

function workloadPolicyChain(state: DataplaneState, { id, endpoint }: StateWorkload): PolicyChain {
  const hostTiers = [...state.hostEndpoints]
    .filter(([host]) => host.startsWith(`${id.hostname ?? ""}/`))
    .flatMap(([, { untracked_tiers, pre_dnat_tiers, forward_tiers }]) => [
      ...untracked_tiers,
      ...pre_dnat_tiers,
      ...forward_tiers,
    ]);
  const rest = JSON.stringify([endpoint.state, endpoint.ipv4_nets[0], endpoint.ipv6_nets[0]]);
  return { tiers: [...endpoint.tiers, ...hostTiers], profiles: endpoint.profile_ids, attributes: rest };
}

function addressText({ endpoint }: StateWorkload): string {
  return `${endpoint.ipv4_nets[0] ?? ""} ${endpoint.ipv6_nets[0] ?? ""}`;
}

function hostCandidate(id: string, before: DataplaneHostEndpoint, after: DataplaneHostEndpoint): Candidate {
  return {
    name: `hostendpoint:${id}`,
    end: { hostEndpoint: id },
    before: hostPolicyChain(before),
    after: hostPolicyChain(after),
    addresses: [...before.expected_ipv4_addrs, ...before.expected_ipv6_addrs]
      .map(parseAddress)
      .filter((address) => address !== undefined),
    discriminator: id,
  };
}

function hostPolicyChain(endpoint: DataplaneHostEndpoint): PolicyChain {
  const { tiers, untracked_tiers, pre_dnat_tiers, forward_tiers } = endpoint;
  return {
    tiers: [...untracked_tiers, ...pre_dnat_tiers, ...tiers, ...forward_tiers],
    profiles: endpoint.profile_ids,
    // Record the length of each tier list. Once the lists are concatenated, nothing else shows which stage, such as
    // pre-DNAT, a policy belongs to.
    attributes: JSON.stringify([untracked_tiers.length, pre_dnat_tiers.length, tiers.length, forward_tiers.length]),
  };
}

function hasHostEndpoint({ before, after }: StatePair, host: string): boolean {
  return [before, after].some((state) => [...state.hostEndpoints.keys()].some((id) => id.startsWith(`${host}/`)));
}

/** Returns a workload's first IPv4 and IPv6 addresses, which flow evaluation uses. */
function firstAddresses({ endpoint }: StateWorkload): Address[] {
  return [endpoint.ipv4_nets[0], endpoint.ipv6_nets[0]]
    .map((net) => (net === undefined ? undefined : parseAddress(net.split("/")[0] ?? "")))
    .filter((address) => address !== undefined);
}

/** Returns an endpoint's IP versions. Defaults to IPv4, because rules without CIDRs apply even without an address. */
function familiesOf({ addresses }: Candidate): readonly (4 | 6)[] {
  const found = ([4, 6] as const).filter((family) => addresses.some((address) => address.family === family));
  return found.length === 0 ? [4] : found;
}

function keyOf({ before, after, addresses, discriminator }: Candidate, traits: AddressTraits): string {
  const state = (chain: PolicyChain): unknown => [chain.tiers, chain.profiles];
  const families = addresses.map((address) => `${address.family} ${traits.keyOf(address)}`);
  return JSON.stringify([state(before), state(after), families, discriminator]);
}

function* addressesOf(state: DataplaneState): Iterable<string> {
  for (const { endpoint } of state.workloadEndpoints.values())
    for (const net of [...endpoint.ipv4_nets, ...endpoint.ipv6_nets]) yield net.split("/")[0] ?? "";
  for (const endpoint of state.hostEndpoints.values())
    yield* [...endpoint.expected_ipv4_addrs, ...endpoint.expected_ipv6_addrs];
}
