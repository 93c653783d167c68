/** Groups the ends of flows into parties: classes whose members every state treats alike. */
import { must } from "@bulrush/base";
import { type Address, type Family, formatAddress, formatCidr, isHostCidr, parseAddress } from "@bulrush/ip";
import { allNodeAddresses, nodeAddresses } from "@bulrush/model";
import { endAddresses, type FlowEnd, hostEndpointsOf } from "@bulrush/verdict";
import { classifyEndpoints, type AnalyzedEndpoint, type EndpointVersions } from "../classes/endpoint-classes.ts";
import type { ExternalClass } from "../classes/external-addresses.ts";
import { hostChains } from "../classes/policy-chain.ts";
import type { Peer } from "../connectivity/connectivity.ts";
import { networkPeers } from "../connectivity/peers.ts";
import type { AnalyzedCluster } from "./cluster.ts";
import { type End, unprotected, type Version, versionOf } from "./ends.ts";
import { ANY_NODE, isPossibleHost, possibleHostName, type OpenState } from "./open-state.ts";

/** A workload, a host endpoint, an address range, which has `cidr`, or a description of peers outside the input. */
export type PartyMember = Pick<Peer, "id" | "cidr" | "except"> & { readonly isPossible?: true };

export interface Party {
  /** The members to evaluate: two of them, and one more for each other node. The first names the party. */
  readonly ends: readonly [End, ...End[]];
  readonly count: number;
  /** The workloads that own the pods of the party, or its address ranges. */
  readonly members: readonly PartyMember[];
  readonly families: readonly Family[];
  /** How unlikely the party is to interest a reader. See `Named.rank`. */
  readonly rank: number;
  /** For a possible pod: returns it on a given node. */
  readonly on?: (node: string) => End;
}

/** The parties that the input has. */
export interface KnownParties {
  readonly workloads: readonly Party[];
  /** Host endpoints, Nodes, and the other addresses of Nodes. */
  readonly hosts: readonly Party[];
  readonly addresses: readonly Party[];
  /** For each pod, its name in each state. A pod that replaces another of its workload is a version of it. */
  readonly pods: readonly (readonly (string | undefined)[])[];
  /** The names of the endpoints that are missing from each state. */
  readonly missing: readonly (readonly string[])[];
}

export function knownParties(cluster: AnalyzedCluster): KnownParties {
  const { states, memberships } = cluster;
  const explainers = states.map(({ explainer }) => explainer);
  const nodeKeyOf = nodeKeys(states);
  const classes = classifyEndpoints(explainers, memberships, ({ resolved, hosts }, index) =>
    nodeKeyOf(index, resolved.workload?.id.hostname ?? "", hosts.length > 0),
  ).filter(([versions]) => !versions?.some((endpoint) => isPossibleHost(endpoint?.resolved.host?.name ?? "")));
  const isWorkload = ([versions]: readonly EndpointVersions[]): boolean =>
    versions?.some((endpoint) => endpoint?.resolved.workload) === true;
  const workloads = classes.filter(isWorkload).map((members) => {
    const owners = members.map((versions) => {
      const [{ explainer }, { resolved }] = latest(states, versions);
      return explainer.ownerOf(must(resolved.workload, "workload").id);
    });
    const nodesOf = (versions: EndpointVersions): string =>
      versions.map((it) => it?.resolved.workload?.id.hostname).join();
    const samples = [...Map.groupBy(members, nodesOf).values()].flatMap((group) => group.slice(0, 1));
    const ends = [...new Set([...members.slice(0, 2), ...samples])].map((versions) => endpointEnd(states, versions));
    return { ...partyOf(ends, 0), count: members.length, members: [...new Set(owners)].sort().map((id) => ({ id })) };
  });
  const hostKeyOf = ({ versions }: End): unknown =>
    versions.map((version, index) => {
      if (version === undefined) return null;
      const node = version.isHost && states[index]?.explainer.nodeOf(version.node ?? "");
      const all = node ? allNodeAddresses(node).flatMap((text) => parseAddress(text) ?? []) : [];
      return [
        version.isHost && nodeKeyOf(index, version.node ?? "", true),
        [...version.addresses, ...all].map((address) => memberships.keyOf(address)),
        node && [nodeAddresses(node).tunnels.map(({ kind }) => kind), subnetOf(cluster, version.node)],
      ];
    });
  const grouped = (ends: readonly End[], rank: number, keyOf = hostKeyOf): Party[] =>
    [...Map.groupBy(ends, (end) => JSON.stringify(keyOf(end))).values()].map((group) => partyOf(group, rank));
  const hostEndpoints = classes.filter((members) => !isWorkload(members)).flat();
  const chains = new Map(
    hostEndpoints.map((versions) => [endpointEnd(states, versions), versions.map((it) => it?.chain)]),
  );
  const nodes = [...new Set(states.flatMap(({ state }) => [...state.hostMetadata.keys()]))].sort();
  const ofNodes = nodes.map((node) => nodeEnds(states, node));
  const named = ofNodes.flatMap(([byName]) => byName);
  const others = ofNodes.flatMap(([, byAddress]) => byAddress);
  return {
    workloads,
    hosts: [
      ...grouped([...chains.keys()], 0, (end) => [chains.get(end), hostKeyOf(end)]),
      ...grouped(named, 1),
      ...grouped(others, 2),
    ],
    addresses: cluster.external.map((external) => addressParty(states, external)),
    pods: classes
      .filter(isWorkload)
      .flatMap((members) => members.map((all) => all.map((it) => it?.resolved.workload?.id.workload))),
    missing: states.map((_, index) =>
      classes.flat().flatMap((versions) => (versions[index] === undefined ? nameOf(states, versions) : [])),
    ),
  };
}

export function partyOf(ends: readonly End[], rank: number): Party {
  const [first, ...rest] = ends;
  const { versions, possible } = must(first, "member");
  const families = new Set(versions.flatMap((version) => version?.addresses.map(({ family }) => family) ?? []));
  return {
    ends: [must(first, "member"), ...rest],
    count: ends.length,
    members: ends.map(({ name }) => ({ id: name })),
    // Rules without CIDRs apply to a host endpoint even if its address is unknown.
    families: possible ? [4, 6] : families.size === 0 ? [4] : [...families],
    rank,
  };
}

/**
 * Returns the party of the names that match only `domain` and the patterns that cover it. Names only allow, so if two
 * states differ for a name that matches further patterns, they also differ for one of those patterns.
 *
 * @param network What the names resolve to. By default, an address that no rule lists.
 */
export function domainParty({ states }: AnalyzedCluster, domain: string, network?: ExternalClass): Party {
  const end = { domain, ...(network && { address: formatAddress(network.address) }) };
  const name = network ? `${domain} at an address in ${formatCidr(network.blocks[0].cidr)}` : domain;
  const versions = states.map(() => ({ addresses: network ? [network.address] : [], hosts: [], resolve: () => end }));
  return { ...partyOf([{ name, versions }], 0), families: [4, 6] };
}

/**
 * Returns pairs of different members that stand for all pairs. If a host takes part in the flow, there is one pair on the
 * same node, one in the same subnet and one elsewhere, as far as the members allow. A possible pod also runs on a node with
 * each combination of settings.
 */
export function pairsOf(cluster: AnalyzedCluster, a: Party, b: Party): (readonly [End, End])[] {
  const isPlaced = ({ ends: [end] }: Party): boolean => end.versions.some((it) => it?.isHost || it?.hosts.length);
  const nodeOf = (end: End): string => versionOf(end).node ?? ANY_NODE;
  const pairs = (xs: readonly End[], ys: readonly End[]) =>
    xs.flatMap((x) => ys.flatMap((y) => (x === y ? [] : [[x, y] as const])));
  if (!isPlaced(a) && !isPlaced(b)) return pairs(a.ends.slice(0, 1), b.ends.slice(0, 2)).slice(0, 1);
  const endsOf = ({ on, ends }: Party, other: Party): readonly End[] => {
    const node = nodeOf(other.ends[0]);
    if (on === undefined || node === ANY_NODE || (isPossibleHost(node) && other.ends[0].possible?.spec.kind !== "node"))
      return ends;
    const nodes = cluster.states.flatMap(({ state }) => [...state.hostMetadata.keys()]);
    const neighbor = nodes.find((name) => name !== node && subnetOf(cluster, name) === subnetOf(cluster, node));
    const configured = cluster.settingsNodes.slice(1).map((name) => possibleHostName("node", name));
    return [...ends, ...[node, neighbor ?? [], configured].flat().map(on)];
  };
  const xs = endsOf(a, b);
  const ys = endsOf(b, a);
  const byNode = Map.groupBy(ys, nodeOf);
  const candidates = [
    ...pairs(xs.slice(0, 2), ys),
    ...pairs(xs.slice(2), ys.slice(0, 2)),
    ...xs.flatMap((x) => pairs([x], byNode.get(nodeOf(x)) ?? [])),
  ];
  const relationOf = ([x, y]: readonly [End, End]): string =>
    x.versions
      .map((version, index) => {
        const first = version?.node;
        const second = y.versions[index]?.node;
        if (first === second) return "same node";
        return [
          subnetOf(cluster, first) === subnetOf(cluster, second),
          [first, second].filter((it = "") => isPossibleHost(it)),
        ];
      })
      .join();
  return [...Map.groupBy(candidates, relationOf).values()].flatMap((group) => group.slice(0, 1));
}

/** Returns text that is equal for nodes that share their subnets in every state. */
function subnetOf({ states }: AnalyzedCluster, node = ANY_NODE): string {
  return states.map((open) => open.subnetOf(node)).join();
}

/** Returns a function whose result is equal for nodes with the same settings and, optionally, host endpoints. */
function nodeKeys(states: readonly OpenState[]): (index: number, node: string, withPolicy: boolean) => number {
  const numbers = new Map<unknown, number>();
  const numberOf = (key: unknown, textOf: () => string): number => {
    const text = numbers.has(key) ? undefined : textOf();
    if (text !== undefined)
      numbers.set(key, numbers.get(text) ?? numbers.size).set(text, must(numbers.get(key), "key"));
    return must(numbers.get(key), "key");
  };
  return (index, node, withPolicy) => {
    const { explainer, state } = must(states[index], "state");
    const settings = explainer.settingsOf(node);
    const own = numberOf(settings, () => JSON.stringify(settings));
    if (!withPolicy) return own;
    return numberOf(`${index} ${node}`, () => {
      const endpoints = hostEndpointsOf(state, node).map(({ endpoint }) => {
        const { name, expected_ipv4_addrs: _v4, expected_ipv6_addrs: _v6, ...policies } = endpoint;
        return [name === "*", name === "lo", policies];
      });
      return JSON.stringify([own, endpoints]);
    });
  };
}

function latest(states: readonly OpenState[], versions: EndpointVersions): readonly [OpenState, AnalyzedEndpoint] {
  const index = versions.findLastIndex(Boolean);
  return [must(states[index], "state"), must(versions[index], "endpoint")];
}

function nameOf(states: readonly OpenState[], versions: EndpointVersions): string {
  const [{ state }, { id, resolved }] = latest(states, versions);
  const pod = resolved.workload?.id.workload;
  return pod !== undefined && state.endpointsOfWorkload(pod).length === 1 ? pod : id;
}

function endpointEnd(states: readonly OpenState[], endpoints: EndpointVersions): End {
  const [, last] = latest(states, endpoints);
  const versions = states.map((open, index): Version | undefined => {
    const endpoint = endpoints[index];
    // A host exists, and is reachable, without its host endpoint.
    if (endpoint === undefined) return last.resolved.host && hostVersion(open, last.resolved.host.name, last.addresses);
    const { addresses, chain, hosts, end, resolved } = endpoint;
    if (resolved.host) return hostVersion(open, resolved.host.name, addresses, end);
    const node = resolved.workload?.id.hostname;
    const namespace = /^([^/]+)\//.exec(resolved.workload?.id.workload ?? "")?.[1];
    const workload = must(resolved.workload, "workload");
    const resolve: Version["resolve"] = (_assignment, _assumed, tiers) =>
      tiers ? { assumed: { ...resolved, workload: { ...workload, endpoint: { ...workload.endpoint, tiers } } } } : end;
    return { addresses, node, namespace, own: chain, hosts, resolve };
  });
  return { name: nameOf(states, endpoints), versions };
}

/** Returns a host that sends from `addresses`, or as the kernel would if `end` names it. */
function hostVersion(open: OpenState, node: string, addresses: readonly Address[], end?: FlowEnd): Version {
  return {
    addresses,
    node,
    hosts: hostChains(open.state, node, true),
    isHost: true,
    resolve: (_, { address }) => end ?? { assumed: { address, workload: undefined, host: { name: node } } },
  };
}

/** Returns a Node by name, and then by each of its other addresses. A Node without an address has no ends. */
function nodeEnds(states: readonly OpenState[], node: string): readonly [End[], End[]] {
  const primary = states.map(({ state }) => {
    const addresses = endAddresses(state, { workload: undefined, host: { name: node }, address: undefined });
    return state.hostMetadata.has(node) ? [addresses[4] ?? [], addresses[6] ?? []].flat() : [];
  });
  const known = primary.findLast(({ length }) => length > 0);
  if (known === undefined) return [[], []];
  const named = states.map((open, index) =>
    primary[index]?.length ? hostVersion(open, node, primary[index], { host: node }) : unprotected(open, known),
  );
  const listed = states.map(({ explainer }) => {
    const resource = explainer.nodeOf(node);
    return new Set(resource && allNodeAddresses(resource));
  });
  const isPrimary = (text: string): boolean => primary.every((all) => all.map(formatAddress).includes(text));
  const others = [...new Set(listed.flatMap((texts) => [...texts]))].filter((text) => !isPrimary(text));
  return [
    [{ name: `node:${node}`, versions: named }],
    others.map((text) => {
      const addresses = [must(parseAddress(text), text)];
      const versions = states.map((open, index) =>
        listed[index]?.has(text) ? hostVersion(open, node, addresses) : unprotected(open, addresses),
      );
      return { name: `node:${node} (${text})`, versions };
    }),
  ];
}

function addressParty(states: readonly OpenState[], { address, blocks }: ExternalClass): Party {
  const text = formatAddress(address);
  const [{ cidr, parent }] = blocks;
  const inNetwork = isHostCidr(cidr) ? text : `${text} (in ${formatCidr(cidr)})`;
  const name = parent === undefined ? `other addresses (${text})` : inNetwork;
  return {
    ...partyOf([{ name, versions: states.map((open) => unprotected(open, [address])) }], 0),
    members: networkPeers(new Set(blocks)).map(([{ kind: _kind, ...range }]) => range),
  };
}
