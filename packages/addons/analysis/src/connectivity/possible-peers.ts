import { getOrInsert } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import { ruleListOf } from "@bulrush/verdict";
import { LimitReached } from "../classes/limit-reached.ts";
import { type Traffic, unionOf } from "../classes/traffic-set.ts";
import { AnalyzedCluster, type Input } from "../peers/cluster.ts";
import { Distinctions } from "../peers/distinctions.ts";
import { Explorer, MAX_ALTERNATIVES, type DifferenceListener } from "../peers/explore.ts";
import { Names } from "../peers/names.ts";
import { knownParties, type Party } from "../peers/parties.ts";
import { PossibleParties } from "../peers/possible-parties.ts";
import { Search } from "../peers/search.ts";
import { CONNECTIVITY_LIMITS } from "./compute-connectivity.ts";
import type { Connectivity, ConnectivityOptions, Listing, Peer } from "./connectivity.ts";

/**
 * Adds the pods outside the input that a selector admits, such as "any pod in a namespace with team=ops". Pods that are
 * like a listed workload are left out, and so are those that an address range already covers.
 *
 * @param known The result of `computeConnectivity` for the same input and options.
 */
export function withPossiblePeers(known: Connectivity, input: Input, options: ConnectivityOptions): Listing {
  const { maxSteps = CONNECTIVITY_LIMITS.maxSteps, namespaces, groupBy } = options;
  const cluster = new AnalyzedCluster([input]);
  const parties = {
    cluster,
    search: new Search(cluster, maxSteps),
    known: knownParties(cluster),
    possible: new PossibleParties(cluster),
  };
  const names = new Names(cluster);
  const peers = new Map(known.peers.map((peer) => [peer.id, peer]));
  const rows = new Map<string, { from: string; to: string; traffic: Traffic[]; family: Family }>();
  const incomplete = new Set(known.incomplete);

  const listedAs = ({ members, ends }: Party, direction: Direction): Peer[] => {
    const [own, other] = direction === "egress" ? [options.from, options.to] : [options.to, options.from];
    return members.flatMap(({ id }) => {
      const [namespace = "", workload = ""] = id.split("/");
      const isNamed = own === undefined || [id, namespace, ...ends.map(({ name }) => name)].includes(own);
      if (other !== undefined || !isNamed || namespaces?.includes(namespace) === false) return [];
      return groupBy === "namespace"
        ? { id: namespace, kind: "namespace", namespace }
        : { id, kind: "workload", namespace, workload };
    });
  };
  const reportFor =
    (subjects: readonly Peer[], direction: Direction): DifferenceListener =>
    (found, source, destination) => {
      const side = found.verdicts[0]?.[direction];
      const rules = cluster.states[0]?.state.policies.get(side?.policy ?? "")?.policy;
      const rule = rules?.[ruleListOf(direction)][side?.rule ?? 0];
      if (!rule || new Distinctions([rule], direction === "egress" ? "dst" : "src").sets.size === 0) return;
      const [party, end] = direction === "egress" ? [destination, found.destination] : [source, found.source];
      for (const assignment of found.assignments().take(MAX_ALTERNATIVES)) {
        const { name, rank } = names.of(party, end, assignment, true, end.end.name);
        for (const subject of rank === 0 ? subjects : []) {
          peers.set(name, { id: name, kind: "possible" }).set(subject.id, peers.get(subject.id) ?? subject);
          const [from, to] = direction === "egress" ? [subject.id, name] : [name, subject.id];
          const row = getOrInsert(rows, `${from}\n${to}`, () => ({ from, to, traffic: [], family: found.family }));
          row.traffic.push(found.traffic);
        }
      }
    };
  try {
    for (const workload of parties.known.workloads)
      for (const direction of ["egress", "ingress"] as const) {
        const subjects = listedAs(workload, direction);
        if (subjects.length === 0) continue;
        const explorer = new Explorer(parties, workload.families[0] ?? 4, reportFor(subjects, direction));
        explorer.possiblePeers(workload, direction);
        if (direction === "egress" && parties.possible.dns) explorer.pair(workload, direction, parties.possible.dns);
      }
  } catch (error) {
    if (!(error instanceof LimitReached)) throw error;
    incomplete.add(`the limit of ${maxSteps} steps was reached in the search for pods outside the input`);
  }
  for (const reason of parties.search.classifier.incomplete) incomplete.add(reason);
  const added = [...rows.values()].map(({ traffic, family, ...ends }) => ({
    ...ends,
    traffic: unionOf(traffic),
    ipVersions: [family],
  }));
  return { peers: [...peers.values()], connections: [...known.connections, ...added], incomplete: [...incomplete] };
}
