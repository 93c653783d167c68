/**
 * A repository rarely lists every pod, node and network set of its cluster, so comparing only the listed ones would
 * miss changes. This module adds "possible" parties, whose unknown labels the search chooses.
 */
import { getOrInsert } from "@bulrush/base";
import { DEFAULT_ALLOW_PROFILE } from "@bulrush/convert";
import { NAMESPACE_LABEL, sameValue } from "@bulrush/model";
import type { AnalyzedCluster } from "./cluster.ts";
import { CLUSTER_DNS, isClusterDns } from "./cluster-dns.ts";
import { WILDCARD } from "./conditions.ts";
import { type End, possibleEnd, possibleHostEnd, unprotected, versionOf } from "./ends.ts";
import { ANY_NODE, possibleHostName } from "./open-state.ts";
import { type KnownParties, type Party, partyOf } from "./parties.ts";
import { type PossibleSpec, SERVICE_FACT } from "./possible.ts";

/** The values of `Party.rank`. A change is listed for the likeliest party that shows it. */
const RANK = { likely: 0, lessLikely: 1, unlikely: 2 } as const;

/** A pod that changes its node, and a possible host endpoint on its old or new node. */
interface MovedPod {
  readonly pod: Party;
  readonly host: Party;
}

/** The parties that the cluster may have besides those of the input. */
export class PossibleParties {
  /** A pod in any namespace and without policies, which shows what the other end's policy distinguishes. */
  readonly anyPod: End;
  readonly networkSet: Party;
  /** A node without a host endpoint, for each combination of settings. */
  readonly nodes: readonly Party[];
  /** Undefined if the input has a cluster DNS pod. */
  readonly dns: Party | undefined;
  readonly #cluster: AnalyzedCluster;
  readonly #peers = new Map<string, Party>();

  constructor(cluster: AnalyzedCluster) {
    const { states, pods } = cluster;
    this.#cluster = cluster;
    this.anyPod = possibleEnd(states, cluster.possible({ kind: "pod" }));
    this.networkSet = this.#party({ kind: "network set" }, RANK.unlikely);
    this.nodes = cluster.settingsNodes.map((node) => {
      const end = possibleEnd(states, cluster.possible({ kind: "node" }), possibleHostName("node", node));
      return partyOf([withSettingsOf(node, end)], RANK.lessLikely);
    });
    const hasClusterDns = pods.some((podsOfState) => podsOfState.values().some(({ labels }) => isClusterDns(labels)));
    this.dns = hasClusterDns ? undefined : this.#assumedClusterDns();
  }

  #assumedClusterDns(): Party {
    const { namespace, service, label, ports } = CLUSTER_DNS;
    const labels = new Map<string, string>([label, [SERVICE_FACT + service, ""]]);
    const pod = { labels, ports: [...ports] };
    const facts = this.#cluster.states.map(() => pod);
    return this.#party({ kind: "pod", namespace, facts }, RANK.likely, "cluster DNS");
  }

  /** Returns the pods of a namespace, as the peer of a subject. */
  podsIn(namespace: string): Party {
    return getOrInsert(this.#peers, namespace, () => this.#party({ kind: "pod", namespace }, RANK.likely));
  }

  /** Returns everything that a policy or profile can apply to. `hosts` are the known ones. */
  subjects(hosts: readonly Party[]): readonly Party[] {
    const { namespaces, otherProfiles } = this.#cluster;
    const forwarded = this.#podsBehindHosts(hosts).filter(hasHostPolicy);
    return [
      ...[WILDCARD, ...namespaces].map((namespace) => this.#party({ kind: "pod", namespace }, RANK.likely)),
      ...otherProfiles.map((profile) => this.#party({ kind: "workload", profile }, RANK.unlikely)),
      ...this.#hostEndpoints({ kind: "host endpoint" }),
      ...forwarded.map((end) => partyOf([end], RANK.unlikely)),
    ];
  }

  /** Returns a pod without policies behind each known host, and one behind a possible host endpoint. */
  #podsBehindHosts(hosts: readonly Party[]): End[] {
    const cluster = this.#cluster;
    const { states } = cluster;
    const likelyHosts = hosts.filter(({ rank }) => rank === RANK.likely);
    const nodes = new Set(likelyHosts.map(({ ends }) => versionOf(ends[0]).node ?? ANY_NODE));
    const behindKnownHosts = [...nodes].map((node): End => {
      const versions = states.map((state) => unprotected(state, [], node));
      return { name: "", versions, possible: cluster.possible({ kind: "pod" }), suffix: `behind node ${node}` };
    });
    const host = cluster.possible({ kind: "host endpoint" });
    const pod = cluster.possible({ kind: "pod" });
    return [...behindKnownHosts, possibleHostEnd(states, possibleHostName("host", ANY_NODE), host, pod)];
  }

  /**
   * Returns host endpoints with the default-allow profile. No other profile needs to be tried: it either allows a flow
   * too, or denies it as a host endpoint without a profile does.
   */
  openHosts(): readonly Party[] {
    return this.#hostEndpoints({ kind: "host endpoint", profile: DEFAULT_ALLOW_PROFILE.metadata.name });
  }

  /** Returns the pods that differ between the states, with whatever they inherit or are assigned left open. */
  changedPods(known: KnownParties): readonly Party[] {
    const { pods } = this.#cluster;
    // Replicas have the same facts.
    const seen = new Set<string>();
    return known.pods.flatMap((names) => {
      const versions = names.map((name, index) => pods[index]?.get(name ?? ""));
      const facts = versions.map((pod) => pod && { labels: pod.labels, ports: pod.ports ?? [] });
      const key = JSON.stringify(facts.map((it) => it && [[...it.labels], it.ports]));
      if (sameValue(facts[0], facts[1]) || seen.has(key)) return [];
      seen.add(key);
      const namespace = facts.find(Boolean)?.labels.get(NAMESPACE_LABEL) ?? WILDCARD;
      return this.#party({ kind: "pod", namespace, facts }, RANK.likely, names.findLast(Boolean));
    });
  }

  /**
   * Returns each known pod that changes its node, with a possible host endpoint on the node that it leaves, and then on
   * the one that it joins. That endpoint can filter the pod's traffic, and a pod and its own node skip some policy.
   */
  movedPods(workloads: readonly Party[]): MovedPod[] {
    const { pods } = this.#cluster;
    const changesNode = ({ name, versions: [before, after] }: End): boolean =>
      before?.node !== after?.node && pods.every((podsOfState) => podsOfState.has(name));
    return workloads
      .flatMap(({ ends }) => ends)
      .filter(changesNode)
      .flatMap(({ name }) => [this.#movedPod(name, 0, "that it leaves"), this.#movedPod(name, 1, "that it moves to")]);
  }

  /** Returns a known pod that is behind a possible host endpoint in only one state. */
  #movedPod(name: string, stateIndex: number, suffix: string): MovedPod {
    const cluster = this.#cluster;
    const { states, pods } = cluster;
    const node = possibleHostName("host", ANY_NODE);
    const facts = pods.map((podsOfState) => podsOfState.get(name));
    const namespace = name.replace(/\/.*/, "");
    const pod = cluster.possible({ kind: "pod", namespace, facts });
    const host = cluster.possible({ kind: "host endpoint" });
    const behindHost = possibleHostEnd(states, node, host, pod);
    const elsewhere = possibleEnd(states, pod, ANY_NODE);
    const versions = elsewhere.versions.with(stateIndex, behindHost.versions[stateIndex]);
    return {
      pod: partyOf([{ ...behindHost, name, versions, suffix }], RANK.likely),
      host: partyOf([possibleHostEnd(states, node, host)], RANK.lessLikely),
    };
  }

  /** Returns a pod on the host network that only the state with this index has. It sends and receives as its node. */
  hostPod(name: string, index: number): Party {
    const { states } = this.#cluster;
    const facts = states.map((_, i) => (i === index ? { labels: new Map() } : undefined));
    const possible = this.#cluster.possible({ kind: "node", facts });
    return partyOf([possibleEnd(states, possible, possibleHostName("node", ANY_NODE), name)], RANK.likely);
  }

  #hostEndpoints(spec: PossibleSpec): readonly Party[] {
    return this.#cluster.settingsNodes.map((node) => {
      const end = possibleHostEnd(this.#cluster.states, possibleHostName("host", node), this.#cluster.possible(spec));
      return partyOf([withSettingsOf(node, end)], RANK.lessLikely);
    });
  }

  #party(spec: PossibleSpec, rank: number, name = ""): Party {
    const { states, inputs } = this.#cluster;
    const possible = this.#cluster.possible(spec);
    const ends = new Map<string, End>();
    const exists = (index: number): boolean => !inputs[index]?.deletedNamespaces?.includes(spec.namespace ?? "");
    const createEnd = (node: string): End => {
      const end = possibleEnd(states, possible, node, name);
      const versions = end.versions.map((version, index) => (exists(index) ? version : undefined));
      return { ...end, versions };
    };
    const on = (node: string): End => getOrInsert(ends, node, () => createEnd(node));
    const party = partyOf([on(ANY_NODE)], rank);
    return spec.kind === "network set" ? party : { ...party, on };
  }
}

/** Returns whether, in any state, the end's traffic traverses a host endpoint that has policies. */
function hasHostPolicy({ versions }: End): boolean {
  return versions.some((version) => version?.hosts.some(({ tiers }) => tiers.length > 0));
}

function withSettingsOf(node: string, end: End): End {
  if (node === ANY_NODE) return end;
  return {
    ...end,
    suffix: node.startsWith(WILDCARD) ? "that a FelixConfiguration selects" : `with the settings of ${node}`,
  };
}
