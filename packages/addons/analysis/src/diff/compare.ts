import type { Family } from "@bulrush/ip";
import { allNodeAddresses, nodeAddresses, type NodeResource, sameValue } from "@bulrush/model";
import { LimitReached } from "../classes/limit-reached.ts";
import { netsOf } from "../classes/policy-chain.ts";
import { AnalyzedCluster, type Input } from "../peers/cluster.ts";
import { Explorer } from "../peers/explore.ts";
import type { OpenState } from "../peers/open-state.ts";
import { type KnownParties, knownParties, type Party } from "../peers/parties.ts";
import { PossibleParties } from "../peers/possible-parties.ts";
import { Search } from "../peers/search.ts";
import { changedServices } from "../peers/services.ts";
import { ChangeTable } from "./change-table.ts";
import type { Comparison } from "./comparison.ts";

const DIRECTIONS = ["egress", "ingress"] as const;

/** What the steps of one comparison share. */
interface Context {
  readonly cluster: AnalyzedCluster;
  readonly search: Search;
  readonly known: KnownParties;
  readonly possible: PossibleParties;
  readonly table: ChangeTable;
  /** Everything that a policy or profile can apply to. */
  readonly subjects: readonly Party[];
  /** The subjects that are not in the input. */
  readonly possibleSubjects: readonly Party[];
  readonly hasNewSettings: boolean;
  /** Whether the settings, the pod network or the addresses of a host differ between the states. */
  readonly isRearranged: boolean;
}

/**
 * Finds the flows whose verdict differs between two states of a cluster. The inputs must have the policies that matter,
 * but may lack any pod, Namespace, ServiceAccount, Service, network set, Node or host endpoint.
 *
 * If the result has no changes and is complete, no cluster that contains the inputs has a flow whose verdict differs.
 * For an endpoint that exists in only one state, the flows that this state allows are the changes. The same
 * holds for the load balancer, node ports and external IPs of a Service. Flows through a Service use the backends and
 * nodes that the inputs have.
 *
 * @param maxFlows Bounds the time. Reaching it makes the result incomplete.
 */
export function compareStates(before: Input, after: Input, maxFlows: number): Comparison {
  if (isSame(before, after)) return NO_CHANGES;
  const cluster = new AnalyzedCluster([before, after]);
  const known = knownParties(cluster);
  const possible = new PossibleParties(cluster);
  const search = new Search(cluster, maxFlows);
  const parties = [...known.workloads, ...known.hosts, ...known.addresses];
  const table = new ChangeTable(cluster, parties);
  const removedHostPods = onlyOnHosts(before, after);
  const addedHostPods = onlyOnHosts(after, before);
  const possibleSubjects = possible.subjects(known.hosts);
  const subjects = [
    ...known.workloads,
    ...known.hosts,
    ...possibleSubjects,
    ...removedHostPods.map((name) => possible.hostPod(name, 0)),
    ...addedHostPods.map((name) => possible.hostPod(name, 1)),
  ];
  const hasNewSettings = cluster.settingsNodes.some((node) => {
    const [old, next] = cluster.states.map(({ explainer }) => explainer.settingsOf(node));
    return !sameValue(old, next);
  });
  const [oldNetwork, nextNetwork] = cluster.states.map(networkOf);
  const hasNewNetwork = !sameValue(oldNetwork, nextNetwork);
  const isRearranged = hasNewSettings || hasNewNetwork || known.hosts.some(isMoved);

  const context = { cluster, search, known, possible, table, subjects, possibleSubjects, hasNewSettings, isRearranged };
  const families: Family[] = [];
  const incomplete: string[] = [];
  try {
    for (const family of [4, 6] as const) {
      if (family === 6 && !table.isEmpty && !mentionsIpv6(cluster, parties)) break;
      families.push(family);
      compareFamily(context, family);
    }
    // This holds without any policy too: a host endpoint denies by default, and a tunnel goes past it.
    if (table.isEmpty && hasNewNetwork && before.hasAllNodes !== true)
      incomplete.push(
        "an IP pool, a tunnel or a Node changed, so nodes may send from other addresses: compare with --live",
      );
  } catch (error) {
    if (!(error instanceof LimitReached)) throw error;
    incomplete.push(`stopped at the limit of ${maxFlows} evaluated flows: raise --max-flows`);
  }
  // A deployer may keep a Namespace whose manifest is gone, so its deletion must not turn a change into none.
  if (table.isEmpty && after.deletedNamespaces?.length)
    return compareStates(before, { ...after, deletedNamespaces: [] }, maxFlows);
  const removedNamespaces = (after.deletedNamespaces ?? []).map((name) => `namespace ${name}`);
  const [added = [], removed = []] = known.missing;
  return {
    ...table.result(families, possible.dns),
    evaluatedFlows: search.flows,
    incomplete: [...search.classifier.incomplete, ...incomplete],
    endpointClasses: parties.length,
    trafficClasses: search.trafficClasses,
    added: [...added, ...addedHostPods],
    removed: [...removed, ...removedHostPods, ...removedNamespaces],
  };
}

/** Adds the differences of one IP version to the table. */
function compareFamily(context: Context, family: Family): void {
  const { known, table, subjects, isRearranged } = context;
  const explorer = new Explorer(context, family, (found, from, to) => table.add(found, from, to));
  compareSubjects(context, explorer, subjects);
  findGrants(context, family);
  // A node's source address and its exemptions depend on where both ends are, which neither end's policy shows.
  const peersOfHosts = isRearranged ? subjects : [...known.hosts, ...known.workloads.filter(isMoved)];
  comparePairs(explorer, peersOfHosts, known.hosts);
  compareServices(context, explorer, family);
  compareRareCases(context, explorer);
}

/** Finds what the policies of `subjects` decide differently. */
function compareSubjects({ possible, hasNewSettings }: Context, explorer: Explorer, subjects: readonly Party[]): void {
  for (const subject of subjects) {
    for (const direction of DIRECTIONS) {
      explorer.knownPeers(subject, direction);
      explorer.possiblePeers(subject, direction);
    }
    if (possible.dns) explorer.pair(subject, "egress", possible.dns);
    // Unless a rule or a setting singles nodes out, a node is like any other address.
    for (const node of possible.nodes)
      if (hasNewSettings || explorer.canMatch(subject.ends[0], "egress", node)) explorer.pair(subject, "egress", node);
  }
}

/** Evaluates every subject with every peer, for the cases in which a peer's address alone does not decide. */
function comparePairs(explorer: Explorer, subjects: readonly Party[], peers: readonly Party[]): void {
  for (const subject of subjects) {
    for (const peer of peers) {
      for (const direction of DIRECTIONS) explorer.pair(subject, direction, peer);
    }
  }
}

/** Finds the pods outside the input whose policies admit a new workload. Its own rules do not tell them apart. */
function findGrants(context: Context, family: Family): void {
  const { known, table, possibleSubjects } = context;
  const explorer = new Explorer(context, family, (found, from, to) => {
    const [, after] = found.verdicts;
    // Only a policy counts as a grant. A profile, which allows by default, has no tier.
    if (after?.ingress?.tier) table.add(found, from, to);
  });
  const newWorkloads = known.workloads.filter(({ ends }) => ends[0].versions[0] === undefined);
  for (const client of newWorkloads) for (const server of possibleSubjects) explorer.pair(server, "ingress", client);
}

function compareServices({ cluster, known, possible, subjects }: Context, explorer: Explorer, family: Family): void {
  for (const { service, use } of changedServices(cluster, known.hosts, family)) {
    // Nodes translate an external IP for their pods too, whoever else has that address.
    const internalClients = use === "clusterIps" || use === "externalIps" ? subjects : [];
    const externalClients = use === "clusterIps" ? [] : [...known.addresses, possible.networkSet];
    for (const client of [...internalClients, ...externalClients]) {
      const existsInBothStates = client.ends[0].versions.every(Boolean);
      if (existsInBothStates) explorer.pair(client, "egress", service);
    }
    if (internalClients.length > 0) explorer.possiblePeers(service, "ingress");
  }
}

/** Runs the slow or repetitive searches. They only serve to prove that nothing changed, so a difference ends them. */
function compareRareCases(context: Context, explorer: Explorer): void {
  const { known, possible, table, subjects } = context;
  if (!table.isEmpty) return;
  // A domain name may matter only in some network. Tried earlier, each name would repeat the networks' differences.
  for (const subject of subjects) explorer.domains(subject, true);

  if (!table.isEmpty) return;
  // The labels that a changed pod inherits rarely decide, and trying them with every subject is slow.
  const changedPods = possible.changedPods(known);
  compareSubjects(context, explorer, changedPods);
  comparePairs(explorer, subjects, changedPods);

  if (!table.isEmpty) return;
  // Tried earlier, these hosts would be listed for every policy that isolates pods.
  compareSubjects(context, explorer, possible.openHosts());

  if (!table.isEmpty) return;
  for (const { pod, host } of possible.movedPods(known.workloads)) {
    compareSubjects(context, explorer, [pod]);
    comparePairs(explorer, [pod], [host]);
  }
}

const NO_CHANGES: Comparison = {
  changes: [],
  members: {},
  losesDns: [],
  evaluatedFlows: 0,
  incomplete: [],
  endpointClasses: 0,
  trafficClasses: 0,
  added: [],
  removed: [],
};

function isSame(before: Input, after: Input): boolean {
  const values = new Map(before.updates.map(({ path, value }) => [path, value]));
  return (
    values.size === after.updates.length &&
    [...onlyOnHosts(before, after), ...onlyOnHosts(after, before)].length === 0 &&
    after.updates.every(({ path, value }) => sameValue(values.get(path), value)) &&
    sameValue([...(before.assumedProfiles ?? [])].sort(), [...(after.assumedProfiles ?? [])].sort())
  );
}

/** Returns whether the input has an IPv6 address, or a rule for IPv6 only. */
function mentionsIpv6({ states }: AnalyzedCluster, parties: readonly Party[]): boolean {
  const rules = states.flatMap(({ state }) =>
    [...state.policies.values()].flatMap(({ policy }) => [...policy.inbound_rules, ...policy.outbound_rules]),
  );
  // The addresses that no rule lists are always one party.
  return (
    parties.filter(({ families }) => families.includes(6)).length > 1 ||
    rules.some((rule) => rule.ip_version === 6 || netsOf(rule).includes("::/0"))
  );
}

/** Returns the names of the pods on the host network that `other` lacks. */
function onlyOnHosts({ hostPods = new Set() }: Input, other: Input): string[] {
  return [...hostPods].flatMap((name) => (other.hostPods?.has(name) ? [] : `${name} (host network)`));
}

/** Returns whether a member of a party is not on the same node, with the same addresses, in both states. */
function isMoved({ ends }: Party): boolean {
  return ends.some(({ versions }) => {
    const [old, next] = versions.map((version) => version && [version.node, version.addresses, version.isHost]);
    return !sameValue(old, next);
  });
}

/** Returns everything that decides how nodes reach pods. */
function networkOf({ state, explainer }: OpenState): unknown {
  return [
    [state.ipamPools, state.encapsulation, [...state.wireguard.keys(), ...state.wireguardV6.keys()].sort()],
    new Map([...state.hostMetadata.keys()].flatMap((name) => layoutOf(explainer.nodeOf(name)))),
  ];
}

/** Returns a map entry for a Node, unless it says nothing about addresses, as the node of assumed pods does not. */
function layoutOf(node: NodeResource | undefined): [string, unknown][] {
  if (node === undefined || allNodeAddresses(node).length + (node.status?.podCIDRs?.length ?? 0) === 0) return [];
  return [[node.metadata.name, [nodeAddresses(node), node.status?.podCIDRs, node.metadata.annotations]]];
}
