/**
 * Evaluating every pair of pods takes quadratic time. This module groups the endpoints and addresses that all rules
 * treat alike, and evaluates only the pairs of groups that a rule or a default could allow.
 */
import { compareStrings, getOrInsert, must } from "@bulrush/base";
import { type Family, isHostCidr, parseCidr } from "@bulrush/ip";
import { canonicalDomain, matchesDomain } from "@bulrush/model";
import { AddressMemberships } from "../classes/address-memberships.ts";
import { classifyExternal, type ExternalClass } from "../classes/external-addresses.ts";
import { LimitReached } from "../classes/limit-reached.ts";
import { allRules } from "../classes/policy-chain.ts";
import { TrafficClassifier } from "../classes/traffic-classes.ts";
import { builtInMatches, type Explainer, FlowError, isDomainName } from "@bulrush/verdict";
import { ConnectionTable, type Target } from "./connection-table.ts";
import type { Connectivity, ConnectivityOptions, Peer } from "./connectivity.ts";
import { addressesOfAllNodes, classifyMembers, type ConnectivityMember, sourceAddresses } from "./members.ts";
import { isShareNamed, overlaps, type Share, sharesOf } from "./peers.ts";
import { type ReachableParty, Reachability } from "./reachability.ts";

/** The defaults of `maxSteps` and `maxConnections`. */
export const CONNECTIVITY_LIMITS = { maxSteps: 5_000_000, maxConnections: 100_000 } as const;

/** A party with the peers, or the external addresses, that it represents. */
interface Group {
  readonly party: ReachableParty;
  readonly targets: readonly Target[];
  /** The memberships of every address from which the party may send. Defaults to those of `party`. */
  readonly sourceMemberships?: ReachableParty["memberships"];
}

type TargetFilter = (target: Target) => boolean;

/** The connections that the caller asked for. */
interface Filters {
  readonly isSource: TargetFilter;
  readonly isDestination: TargetFilter;
  /** Tests for the requested namespaces. At least one end of a connection must be inside them. */
  readonly isInside: TargetFilter;
}

interface Pair {
  readonly source: Group;
  readonly destination: Group;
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
  const memberships = new AddressMemberships(states, [
    ...allRules(explainer),
    ...builtInMatches(explainer.state, settings),
  ]);
  const nodeAddresses = addressesOfAllNodes(explainer);
  const external = classifyExternal(states, memberships, nodeAddresses);
  const classes = classifyMembers(explainer, memberships, external, hostNetworkPods);
  const shares = sharesOf(explainer, classes, options);
  const namespaces = options.namespaces && new Set(options.namespaces);
  const isInScope = ({ namespace }: Peer): boolean => namespace !== undefined && (namespaces?.has(namespace) ?? true);
  const filters: Filters = {
    isSource: targetFilter(shares.flat(), options, "from"),
    isDestination: targetFilter(shares.flat(), options, "to"),
    isInside: (target) => "peer" in target && isInScope(target.peer),
  };

  const table = new ConnectionTable();
  const classifier = new TrafficClassifier(states);
  const incomplete = new Set<string>();
  const tooMany = `the limit of ${maxConnections} connections was reached`;
  let steps = 0;
  const spend = (count: number): void => {
    steps += count;
    if (steps > maxSteps) throw new LimitReached(`the limit of ${maxSteps} steps was reached`);
    if (table.size > maxConnections) throw new LimitReached(tooMany);
  };
  try {
    for (const family of [4, 6] as const) {
      const groups = groupsOf(family, explainer, memberships, classes, shares, external);
      const reachability = new Reachability({ explainer, memberships, classifier, nodeAddresses, spend }, family);
      for (const { source, destination } of requestedPairs(reachability, groups, filters)) {
        spend(1);
        const traffic = reachability.between(source.party, destination.party);
        if (traffic.length === 0) continue;
        for (const from of source.targets)
          for (const to of destination.targets) {
            spend(1);
            table.add(from, to, family, traffic);
          }
      }
    }
  } catch (error) {
    if (!(error instanceof LimitReached)) throw error;
    incomplete.add(error.message);
  }

  const peers = new Map<string, Peer>();
  for (const { peer } of shares.flat()) if (isInScope(peer)) peers.set(peer.id, peer);
  const rows = [...table.rows().take(maxConnections + 1)];
  if (rows.length > maxConnections) incomplete.add(tooMany);
  const connections = rows.slice(0, maxConnections).map(({ from, to, ...connection }) => {
    peers.set(from.id, from);
    peers.set(to.id, to);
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
  memberships: AddressMemberships,
  classes: readonly (readonly ConnectivityMember[])[],
  shares: readonly (readonly Share[])[],
  external: readonly ExternalClass[],
): readonly Group[] {
  const nodeOf = ({ resolved }: ConnectivityMember): string | undefined => resolved.workload?.id.hostname;
  const internal = classes.flatMap((members, i) => {
    const endpoint = must(members[0], "endpoint");
    const address = endpoint.addresses.find((candidate) => candidate.family === family);
    if (address === undefined) return [];
    const remote = members.find((member) => nodeOf(member) !== nodeOf(endpoint));
    const sourceMemberships = sourceAddresses(explainer, endpoint).flatMap((source) => memberships.of(source));
    const party = { address, memberships: memberships.of(address), endpoint, remote };
    return { party, targets: shares[i] ?? [], sourceMemberships };
  });
  if (internal.length === 0) return [];
  const externalGroups = external
    .filter(({ address }) => address.family === family)
    .map((target): Group => {
      const party = { address: target.address, memberships: memberships.of(target.address) };
      return { party, targets: [target] };
    });
  return [...internal, ...externalGroups];
}

/** Yields the pairs to evaluate: first those from the requested namespaces, then those from elsewhere into them. */
function* requestedPairs(
  reachability: Reachability,
  groups: readonly Group[],
  { isSource, isDestination, isInside }: Filters,
): Generator<Pair> {
  const insideSources = narrow(groups, (target) => isSource(target) && isInside(target));
  const outsideSources = narrow(groups, (target) => isSource(target) && !isInside(target));
  const insideDestinations = narrow(groups, (target) => isDestination(target) && isInside(target));
  for (const source of insideSources) {
    const domains = narrow(domainsOf(reachability, source), isDestination);
    for (const destination of domains) yield { source, destination };
  }
  yield* candidatePairs(reachability, insideSources, narrow(groups, isDestination));
  yield* candidatePairs(reachability, outsideSources, insideDestinations);
}

/** Keeps the matching targets of each group, and drops the groups that have none. */
function narrow(groups: readonly Group[], isKept: TargetFilter): readonly Group[] {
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
): Generator<Pair> {
  if (sources.length === 0) return;
  // For each IP set or CIDR, the destinations that are in it, and those whose ingress rules refer to it.
  const members = indexBy(destinations, ({ party }) => party.memberships.map(({ reference }) => reference));
  const referrers = indexBy(destinations, ({ party }) => reachability.side(party, "ingress").distinctions.references);
  const open = destinations.filter(({ party }) => reachability.isOpen(party, "ingress"));
  for (const source of sources) {
    const { party, sourceMemberships = party.memberships } = source;
    const byIngress = [open, ...sourceMemberships.map(({ reference }) => referrers.get(reference) ?? [])];
    const { references } = reachability.side(party, "egress").distinctions;
    const byEgress = references.map((reference) => members.get(reference) ?? []);
    const isIsolated = !reachability.isOpen(party, "egress");
    const candidates = isIsolated && totalLength(byEgress) < totalLength(byIngress) ? byEgress : byIngress;
    for (const destination of new Set(candidates.flat())) yield { source, destination };
  }
}

function totalLength(lists: readonly (readonly Group[])[]): number {
  return lists.reduce((sum, { length }) => sum + length, 0);
}

/**
 * Returns the domain name patterns in the egress rules of a source. A wildcard pattern, used as a name, matches the
 * same patterns as the names that only it covers.
 */
function domainsOf(reachability: Reachability, { party }: Group): readonly Group[] {
  const domains = new Set(reachability.side(party, "egress").rules.flatMap((rule) => rule.dst_domains ?? []));
  return [...domains].map((domain) => ({
    party: { address: undefined, memberships: [], domain },
    targets: [{ peer: { id: domain, kind: "domain" }, endpoints: [] }],
  }));
}

function indexBy(groups: readonly Group[], keysOf: (group: Group) => Iterable<string>): ReadonlyMap<string, Group[]> {
  const index = new Map<string, Group[]>();
  for (const group of groups) for (const key of keysOf(group)) getOrInsert(index, key, () => []).push(group);
  return index;
}

/** Returns the predicate for the option `from` or `to`. */
function targetFilter(shares: readonly Share[], options: ConnectivityOptions, field: "from" | "to"): TargetFilter {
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
