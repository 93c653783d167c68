import type { Family } from "@bulrush/ip";
import { allNodeAddresses, nodeAddresses, type NodeResource, sameValue } from "@bulrush/model";
import { netsOf } from "../classes/policy-chain.ts";
import { Cluster, type Input } from "../peers/cluster.ts";
import { Explorer } from "../peers/explore.ts";
import type { OpenState } from "../peers/open-state.ts";
import { knownParties, type Party } from "../peers/parties.ts";
import { PossibleParties } from "../peers/possible-parties.ts";
import { LimitReached, Search } from "../peers/search.ts";
import { changedServices } from "../peers/services.ts";
import { ChangeTable } from "./change-table.ts";
import type { Comparison } from "./comparison.ts";

const DIRECTIONS = ["egress", "ingress"] as const;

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
  const cluster = new Cluster([before, after]);
  const known = knownParties(cluster);
  const possible = new PossibleParties(cluster);
  const search = new Search(cluster, maxFlows);
  const parties = [...known.workloads, ...known.hosts, ...known.addresses];
  const table = new ChangeTable(cluster, parties);
  const hostPods = [onlyOnHosts(before, after), onlyOnHosts(after, before)];
  const possibleSubjects = possible.subjects(known.hosts);
  const newWorkloads = known.workloads.filter(({ ends }) => ends[0].versions[0] === undefined);
  const subjects = [
    ...known.workloads,
    ...known.hosts,
    ...possibleSubjects,
    ...hostPods.flatMap((names, index) => names.map((name) => possible.hostPod(name, index))),
  ];
  const hasNewSettings = cluster.settingsNodes.some((node) => {
    const [old, next] = cluster.states.map(({ explainer }) => explainer.settingsOf(node));
    return !sameValue(old, next);
  });
  const [oldNetwork, nextNetwork] = cluster.states.map(networkOf);
  const hasNewNetwork = !sameValue(oldNetwork, nextNetwork);
  const isRearranged = hasNewSettings || hasNewNetwork || known.hosts.some(isMoved);

  /** Finds what the policies of `chosen` decide differently. */
  const compareSubjects = (explorer: Explorer, chosen: readonly Party[]): void => {
    for (const subject of chosen) {
      for (const direction of DIRECTIONS) {
        explorer.knownPeers(subject, direction);
        explorer.possiblePeers(subject, direction);
      }
      if (possible.dns) explorer.pair(subject, "egress", possible.dns);
      // Unless a rule or a setting singles nodes out, a node is like any other address.
      for (const node of possible.nodes)
        if (hasNewSettings || explorer.canMatch(subject.ends[0], "egress", node))
          explorer.pair(subject, "egress", node);
    }
  };
  /** Evaluates pairs for which it is not enough to evaluate each end with an address. */
  const compareWith = (explorer: Explorer, peers: readonly Party[], chosen = subjects): void => {
    for (const subject of chosen)
      for (const peer of peers) for (const direction of DIRECTIONS) explorer.pair(subject, direction, peer);
  };
  /** Finds the pods outside the input whose policies admit a new workload. Its own rules do not tell them apart. */
  const findGrants = (family: Family): void => {
    const explorer = new Explorer({ cluster, search, known, possible }, family, (found, from, to) => {
      // A profile, which allows by default, has no tier.
      if (found.verdicts[1]?.ingress?.tier) table.add(found, from, to);
    });
    for (const client of newWorkloads) for (const server of possibleSubjects) explorer.pair(server, "ingress", client);
  };
  const families: Family[] = [];
  const incomplete: string[] = [];
  try {
    for (const family of [4, 6] as const) {
      if (family === 6 && !table.isEmpty && !mentionsIpv6(cluster, parties)) break;
      families.push(family);
      const explorer = new Explorer({ cluster, search, known, possible }, family, (...found) => table.add(...found));
      compareSubjects(explorer, subjects);
      findGrants(family);
      // A node's source address and its exemptions depend on where both ends are, which neither end's policy shows.
      compareWith(
        explorer,
        known.hosts,
        isRearranged ? subjects : [...known.hosts, ...known.workloads.filter(isMoved)],
      );
      for (const [service, use] of changedServices(cluster, known.hosts, family)) {
        // Nodes translate an external IP for their pods too, whoever else has that address.
        const inside = use === "clusterIps" || use === "externalIps" ? subjects : [];
        for (const client of [...inside, ...(use === "clusterIps" ? [] : [...known.addresses, possible.networkSet])])
          if (client.ends[0].versions.every(Boolean)) explorer.pair(client, "egress", service);
        if (inside.length > 0) explorer.possiblePeers(service, "ingress");
      }
      // A name may matter only in some network. Tried earlier, each name would repeat the differences of the networks.
      for (const subject of table.isEmpty ? subjects : []) explorer.domains(subject, true);
      // The labels that a changed pod inherits rarely decide, and trying them with every subject is slow.
      const changed = table.isEmpty ? possible.changedPods(known) : [];
      compareSubjects(explorer, changed);
      compareWith(explorer, changed);
      // Every policy that isolates pods would also be listed for these hosts.
      const openHosts = table.isEmpty ? possible.openHosts() : [];
      compareSubjects(explorer, openHosts);
      for (const [pod, host] of table.isEmpty ? possible.movedPods(known.workloads) : []) {
        compareSubjects(explorer, [pod]);
        compareWith(explorer, [host], [pod]);
      }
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
  const [added = [], removed = []] = known.missing;
  return {
    ...table.result(families, possible.dns),
    evaluatedFlows: search.flows,
    incomplete: [...search.classifier.incomplete, ...incomplete],
    endpointClasses: parties.length,
    trafficClasses: search.trafficClasses,
    added: [...added, ...(hostPods[1] ?? [])],
    removed: [...removed, ...(hostPods[0] ?? []), ...(after.deletedNamespaces ?? []).map((it) => `namespace ${it}`)],
  };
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
function mentionsIpv6({ states }: Cluster, parties: readonly Party[]): boolean {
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
