import { compareStrings, getOrInsert, must } from "@bulrush/base";
import { type Family, isHostCidr, parseCidr } from "@bulrush/ip";
import { canonicalDomain, matchesDomain } from "@bulrush/model";
import { AddressTraits } from "../classes/address-traits.ts";
import { classifyExternal, type ExternalClass } from "../classes/external-addresses.ts";
import { allRules } from "../classes/policy-chain.ts";
import { TrafficClassifier } from "../classes/traffic-classes.ts";
import { LimitReached } from "../peers/search.ts";
import { builtInMatches, type Explainer, FlowError, isDomainName } from "@bulrush/verdict";
import { ConnectionTable, type Target } from "./connection-table.ts";
import type { Connectivity, ConnectivityOptions, Peer } from "./connectivity.ts";
import { allNodeAddresses, classifyMembers, type Member, sourceAddresses } from "./members.ts";
import { isShareNamed, overlaps, type Share, sharesOf } from "./peers.ts";
import { type Party, Reachability } from "./reachability.ts";

/** The defaults of `maxSteps` and `maxConnections`. */
export const CONNECTIVITY_LIMITS = { maxSteps: 5_000_000, maxConnections: 100_000 } as const;

/** A party with the peers, or the external addresses, that it represents. */
interface Group {
  readonly party: Party;
  readonly targets: readonly Target[];
  /** The traits of every address from which the party may send. Defaults to those of `party`. */
  readonly sends?: Party["traits"];
}

/**
 * Computes who may reach whom under the enforced policies, with the verdicts of `Explainer.explain`. Traffic between a
 * pod and its own node is not described. A domain name is listed only for the workloads whose rules mention it.
 * An address range that contains both nodes and other machines has the built-in drops of the other machines.
 *
 * @throws FlowError with the code FLOW_ENDPOINT_UNKNOWN if `from` or `to` names nothing.
 */
export function computeConnectivity(explainer: Explainer, options: ConnectivityOptions = {}): Connectivity {
  const { maxSteps = CONNECTIVITY_LIMITS.maxSteps, maxConnections = CONNECTIVITY_LIMITS.maxConnections } = options;
  const states = [explainer.state];
  const { hostNetworkPods = [] } = options;
  const settings = hostNetworkPods.map(({ spec }) => explainer.settingsOf(spec?.nodeName ?? ""));
  const traits = new AddressTraits(states, [...allRules(explainer), ...builtInMatches(explainer.state, settings)]);
  const nodeAddresses = allNodeAddresses(explainer);
  const external = classifyExternal(states, traits, nodeAddresses);
  const classes = classifyMembers(explainer, traits, external, hostNetworkPods);
  const shares = sharesOf(explainer, classes, options);
  const namespaces = options.namespaces && new Set(options.namespaces);
  const isInScope = ({ namespace }: Peer): boolean => namespace !== undefined && (namespaces?.has(namespace) ?? true);
  const isSource = targetFilter(shares.flat(), options, "from");
  const isDestination = targetFilter(shares.flat(), options, "to");
  const isInside = (target: Target): boolean => "peer" in target && isInScope(target.peer);
  const table = new ConnectionTable();
  const classifier = new TrafficClassifier(states);
  const incomplete = new Set<string>();
  const tooMany = `the limit of ${maxConnections} connections was reached`;
  let steps = 0;
  const spend = (count: number): void => {
    if ((steps += count) > maxSteps) throw new LimitReached(`the limit of ${maxSteps} steps was reached`);
    if (table.size > maxConnections) throw new LimitReached(tooMany);
  };
  try {
    for (const family of [4, 6] as const) {
      const groups = groupsOf(family, explainer, traits, classes, shares, external);
      const reachability = new Reachability({ explainer, traits, classifier, nodeAddresses, spend }, family);
      const inside = narrow(groups, (target) => isSource(target) && isInside(target));
      const outside = narrow(groups, (target) => isSource(target) && !isInside(target));
      const insideDestinations = narrow(groups, (target) => isDestination(target) && isInside(target));
      const connect = (source: Group, destination: Group): void => {
        spend(1);
        const traffic = reachability.between(source.party, destination.party);
        for (const from of traffic.length === 0 ? [] : source.targets)
          for (const to of destination.targets) {
            spend(1);
            table.add(from, to, family, traffic);
          }
      };
      for (const source of inside)
        for (const domain of narrow(domainsOf(reachability, source), isDestination)) connect(source, domain);
      for (const pair of candidatePairs(reachability, inside, narrow(groups, isDestination))) connect(...pair);
      for (const pair of candidatePairs(reachability, outside, insideDestinations)) connect(...pair);
    }
  } catch (error) {
    if (!(error instanceof LimitReached)) throw error;
    incomplete.add(error.message);
  }
  const peers = new Map(shares.flat().flatMap(({ peer }) => (isInScope(peer) ? [[peer.id, peer]] : [])));
  const rows = [...table.rows().take(maxConnections + 1)];
  if (rows.length > maxConnections) incomplete.add(tooMany);
  const connections = rows.slice(0, maxConnections).map(({ from, to, ...connection }) => {
    peers.set(from.id, from).set(to.id, to);
    return { from: from.id, to: to.id, ...connection };
  });
  return {
    peers: [...peers.values()].sort((a, b) => compareStrings(a.id, b.id)),
    connections: connections.sort((a, b) => compareStrings(a.from, b.from) || compareStrings(a.to, b.to)),
    incomplete: [...incomplete, ...classifier.incomplete],
  };
}

/** Returns the classes that have an address of `family`, or nothing if no endpoint has one. */
function groupsOf(
  family: Family,
  explainer: Explainer,
  traits: AddressTraits,
  classes: readonly (readonly Member[])[],
  shares: readonly (readonly Share[])[],
  external: readonly ExternalClass[],
): readonly Group[] {
  const nodeOf = ({ resolved }: Member): string | undefined => resolved.workload?.id.hostname;
  const internal = classes.flatMap((members, i) => {
    const endpoint = must(members[0], "endpoint");
    const address = endpoint.addresses.find((candidate) => candidate.family === family);
    if (address === undefined) return [];
    const remote = members.find((member) => nodeOf(member) !== nodeOf(endpoint));
    const sends = sourceAddresses(explainer, endpoint).flatMap((each) => traits.of(each));
    return { party: { address, traits: traits.of(address), endpoint, remote }, targets: shares[i] ?? [], sends };
  });
  if (internal.length === 0) return [];
  return [
    ...internal,
    ...external
      .filter(({ address }) => address.family === family)
      .map((target) => ({ party: { address: target.address, traits: traits.of(target.address) }, targets: [target] })),
  ];
}

/** Keeps the matching targets of each group, and drops the groups that have none. */
function narrow(groups: readonly Group[], isKept: (target: Target) => boolean): readonly Group[] {
  return groups
    .map((group) => ({ ...group, targets: group.targets.filter(isKept) }))
    .filter(({ targets }) => targets.length > 0);
}

/**
 * Yields the pairs that may be allowed to connect, without visiting all pairs. A source can reach only the destinations
 * that are not isolated and those whose rules refer to it. An isolated source can also reach only the destinations that
 * its own rules refer to, so the shorter of the two lists is used.
 */
function* candidatePairs(
  reachability: Reachability,
  sources: readonly Group[],
  destinations: readonly Group[],
): Generator<readonly [source: Group, destination: Group]> {
  if (sources.length === 0) return;
  const members = indexBy(destinations, ({ party }) => party.traits.map(({ reference }) => reference));
  const referrers = indexBy(destinations, ({ party }) => reachability.side(party, "ingress").distinctions.references);
  const open = destinations.filter(({ party }) => reachability.isOpen(party, "ingress"));
  const sizeOf = (lists: readonly (readonly Group[])[]): number => lists.reduce((sum, { length }) => sum + length, 0);
  for (const source of sources) {
    const { party, sends = party.traits } = source;
    const admitting = [open, ...sends.map(({ reference }) => referrers.get(reference) ?? [])];
    const referred = reachability.side(party, "egress").distinctions.references.map((it) => members.get(it) ?? []);
    const lists = !reachability.isOpen(party, "egress") && sizeOf(referred) < sizeOf(admitting) ? referred : admitting;
    for (const destination of new Set(lists.flat())) yield [source, destination];
  }
}

/**
 * Returns the domain name patterns in the egress rules of a source. A wildcard pattern, used as a name, matches the
 * same patterns as the names that only it covers.
 */
function domainsOf(reachability: Reachability, { party }: Group): readonly Group[] {
  const domains = new Set(reachability.side(party, "egress").rules.flatMap((rule) => rule.dst_domains ?? []));
  return [...domains].map((domain) => ({
    party: { address: undefined, traits: [], domain },
    targets: [{ peer: { id: domain, kind: "domain" }, endpoints: [] }],
  }));
}

function indexBy(groups: readonly Group[], keysOf: (group: Group) => Iterable<string>): ReadonlyMap<string, Group[]> {
  const index = new Map<string, Group[]>();
  for (const group of groups) for (const key of keysOf(group)) getOrInsert(index, key, () => []).push(group);
  return index;
}

/** Returns the predicate for the option `from` or `to`. */
function targetFilter(
  shares: readonly Share[],
  options: ConnectivityOptions,
  field: "from" | "to",
): (target: Target) => boolean {
  const filter = options[field];
  if (filter === undefined) return () => true;
  const named = new Set(shares.filter((share) => isShareNamed(share, filter)));
  const cidr = parseCidr(filter);
  const isDomain = field === "to" && named.size === 0 && filter.includes(".") && isDomainName(filter.replace("*", "x"));
  if (named.size === 0 && cidr === undefined && !isDomain)
    throw new FlowError(`No namespace, workload, pod or host endpoint is named "${filter}"`, {
      code: "FLOW_ENDPOINT_UNKNOWN",
      data: { name: filter },
    });
  const isPattern = (pattern: string): boolean => isDomain && matchesDomain([pattern], canonicalDomain(filter));
  const isEndpointAddress = cidr !== undefined && isHostCidr(cidr) && named.size > 0;
  return (target) => {
    if ("peer" in target) return target.peer.kind === "domain" ? isPattern(target.peer.id) : named.has(target);
    // A name can resolve to any address, so it also selects the addresses that no rule lists.
    if (isDomain) return target.blocks[0].parent === undefined;
    return cidr !== undefined && !isEndpointAddress && target.blocks.some((block) => overlaps(block, cidr));
  };
}
