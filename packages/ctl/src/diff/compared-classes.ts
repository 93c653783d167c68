import { must } from "@bulrush/base";
import {
  type AddressTraits,
  chainRules,
  classifyEndpoints,
  classifyExternal,
  type Endpoint,
  type EndpointVersions,
  type ExternalClass,
  networkPeers,
  type Peer,
  type PolicyChain,
} from "@bulrush/analysis";
import type { Explainer, FlowEnd } from "@bulrush/verdict";
import { type Address, formatAddress, formatCidr, isHostCidr } from "@bulrush/ip";
import type { DataplaneRule } from "@bulrush/proto";
import { type ChangeImpact, DIRECTIONS, type Direction } from "./change-impact.ts";

/** One source or destination, before and after a change. An end is undefined where the endpoint does not exist. */
export interface ComparedEnd {
  readonly name: string;
  readonly ends: readonly [before: FlowEnd | undefined, after: FlowEnd | undefined];
}

/** A workload, a host endpoint, or an address range, which has `cidr`. */
export type Member = Pick<Peer, "id" | "cidr" | "except">;

/** A group of flow sources or destinations that every rule treats alike, named after the member that represents it. */
export interface EndpointClass extends ComparedEnd {
  /** A second member, used to evaluate flows within the class. */
  readonly other?: ComparedEnd;
  readonly count: number;
  /** The workloads that own the pods of the class, or its address ranges. */
  readonly members: readonly Member[];
  readonly families: readonly (4 | 6)[];
  /** Set for a domain name, which cannot be a source. */
  readonly isDestinationOnly?: boolean;
  /** The rules of the endpoints' own policies and profiles, in both states. */
  readonly rules?: Readonly<Record<Direction, readonly DataplaneRule[]>>;
  /** The addresses of the one or two endpoints that are evaluated, in both states. */
  readonly addresses?: readonly Address[];
  /** The directions in which the endpoints' verdicts may differ between the two states. */
  readonly affectedDirections: readonly Direction[];
}

type ExplainerPair = readonly [before: Explainer, after: Explainer];

/** Returns the classes of workloads, host endpoints and external addresses, and the names of unmatched endpoints. */
export function comparedClasses(
  pair: ExplainerPair,
  traits: AddressTraits,
  impact: ChangeImpact,
): {
  readonly classes: readonly EndpointClass[];
  readonly added: readonly string[];
  readonly removed: readonly string[];
} {
  const endpoints = classifyEndpoints(pair, traits, true);
  const external = classifyExternal(
    pair.map(({ state }) => state),
    traits,
  );
  const missingFrom = (index: number): string[] =>
    endpoints.flat().flatMap((versions) => (versions[index] === undefined ? comparedEnd(pair, versions).name : []));
  return {
    classes: [...endpoints.map((members) => endpointClass(pair, members, impact)), ...external.map(addressClass)],
    added: missingFrom(0),
    removed: missingFrom(1),
  };
}

function endpointClass(pair: ExplainerPair, members: readonly EndpointVersions[], impact: ChangeImpact): EndpointClass {
  const [first, second] = [must(members[0], "class member"), members[1]];
  const [before, after] = first;
  const families = new Set(first.flatMap((endpoint) => endpoint?.addresses.map(({ family }) => family) ?? []));
  const owners = members.map((versions) => {
    const [explainer, { id, resolved }] = latest(pair, versions);
    return resolved.workload === undefined ? id : explainer.ownerOf(resolved.workload.id);
  });
  const rulesOf = (direction: Direction): readonly DataplaneRule[] =>
    pair.flatMap(({ state }, i) => (first[i] ? chainRules(state, first[i].chain, direction) : []));
  return {
    ...comparedEnd(pair, first),
    addresses: [...first, ...(second ?? [])].flatMap((endpoint) => endpoint?.addresses ?? []),
    rules: { egress: rulesOf("egress"), ingress: rulesOf("ingress") },
    ...(second !== undefined && { other: comparedEnd(pair, second) }),
    count: members.length,
    members: [...new Set(owners)].sort().map((id) => ({ id })),
    // Rules without CIDRs apply to a host endpoint even if its address is unknown.
    families: families.size === 0 ? [4] : [...families],
    affectedDirections: before && after ? impact.affectedDirections(pathOf(before), pathOf(after)) : DIRECTIONS,
  };
}

function latest(pair: ExplainerPair, [before, after]: EndpointVersions): readonly [Explainer, Endpoint] {
  return after === undefined ? [pair[0], must(before, "endpoint")] : [pair[1], after];
}

function comparedEnd(pair: ExplainerPair, versions: EndpointVersions): ComparedEnd {
  const [{ state }, { id, resolved }] = latest(pair, versions);
  const pod = resolved.workload?.id.workload;
  return {
    name: pod !== undefined && state.endpointsOfWorkload(pod).length === 1 ? pod : id,
    ends: [versions[0]?.end, versions[1]?.end],
  };
}

/** Returns everything about an endpoint that decides its verdicts, including its node's policy and its addresses. */
function pathOf({ chain, hostTiers, addresses, resolved }: Endpoint): PolicyChain {
  const attributes = JSON.stringify([chain.attributes, addresses, resolved.workload?.id.hostname]);
  return { tiers: [...chain.tiers, ...hostTiers], profiles: chain.profiles, attributes };
}

/**
 * Returns the class of the names whose most specific pattern is `domain`. A wildcard pattern stands for such a name.
 */
export function domainClass(domain: string): EndpointClass {
  const members = [{ id: domain }];
  const ends = [{ domain }, { domain }] as const;
  return { name: domain, ends, count: 1, members, families: [4, 6], isDestinationOnly: true, affectedDirections: [] };
}

function addressClass({ address, blocks }: ExternalClass): EndpointClass {
  const text = formatAddress(address);
  const [{ cidr, parent }] = blocks;
  const inNetwork = isHostCidr(cidr) ? text : `${text} (in ${formatCidr(cidr)})`;
  return {
    name: parent === undefined ? `other addresses (${text})` : inNetwork,
    ends: [{ address: text }, { address: text }],
    count: 1,
    members: networkPeers(new Set(blocks)).map(([{ kind: _kind, ...range }]) => range),
    families: [address.family],
    affectedDirections: [],
  };
}
