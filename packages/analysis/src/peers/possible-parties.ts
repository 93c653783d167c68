import { getOrInsert } from "@bulrush/base";
import { DEFAULT_ALLOW_PROFILE } from "@bulrush/convert";
import { NAMESPACE_LABEL, sameValue } from "@bulrush/model";
import type { Cluster } from "./cluster.ts";
import { CLUSTER_DNS, isClusterDns } from "./cluster-dns.ts";
import { WILDCARD } from "./conditions.ts";
import { type End, possibleEnd, possibleHostEnd, unprotected, versionOf } from "./ends.ts";
import { ANY_NODE, possibleHostName } from "./open-state.ts";
import { type KnownParties, type Party, partyOf } from "./parties.ts";
import { type PossibleSpec, SERVICE_FACT } from "./possible.ts";

/** The parties that the cluster may have besides those of the input. */
export class PossibleParties {
  /** A pod in any namespace and without policies, which shows what the other end's policy distinguishes. */
  readonly anyPod: End;
  readonly networkSet: Party;
  /** A node without a host endpoint, for each combination of settings. */
  readonly nodes: readonly Party[];
  /** Undefined if the input has a cluster DNS pod. */
  readonly dns: Party | undefined;
  readonly #cluster: Cluster;
  readonly #peers = new Map<string, Party>();

  constructor(cluster: Cluster) {
    const { states, pods } = cluster;
    this.#cluster = cluster;
    this.anyPod = possibleEnd(states, cluster.possible({ kind: "pod" }));
    this.networkSet = this.#party({ kind: "network set" }, 2);
    this.nodes = cluster.settingsNodes.map((node) => {
      const end = possibleEnd(states, cluster.possible({ kind: "node" }), possibleHostName("node", node));
      return partyOf([withSettingsOf(node, end)], 1);
    });
    if (pods.some((all) => all.values().some(({ labels }) => isClusterDns(labels)))) return;
    const { namespace, service, label, ports } = CLUSTER_DNS;
    const facts = { labels: new Map<string, string>([label, [SERVICE_FACT + service, ""]]), ports: [...ports] };
    this.dns = this.#party({ kind: "pod", namespace, facts: states.map(() => facts) }, 0, "cluster DNS");
  }

  /** Returns the pods of a namespace, as the peer of a subject. */
  podsIn(namespace: string): Party {
    return getOrInsert(this.#peers, namespace, () => this.#party({ kind: "pod", namespace }, 0));
  }

  /** Returns everything that a policy or profile can apply to. `hosts` are the known ones. */
  subjects(hosts: readonly Party[]): readonly Party[] {
    const cluster = this.#cluster;
    const { states, namespaces, otherProfiles } = cluster;
    const pod = (): ReturnType<Cluster["possible"]> => cluster.possible({ kind: "pod" });
    const forwarders = hosts.filter(({ rank }) => rank === 0).map(({ ends: [end] }) => versionOf(end).node ?? ANY_NODE);
    const forwarded = [
      ...[...new Set(forwarders)].map((node): End => {
        const versions = states.map((open) => unprotected(open, [], node));
        return { name: "", versions, possible: pod(), suffix: `behind node ${node}` };
      }),
      possibleHostEnd(states, possibleHostName("host", ANY_NODE), cluster.possible({ kind: "host endpoint" }), pod()),
    ];
    return [
      ...[WILDCARD, ...namespaces].map((namespace) => this.#party({ kind: "pod", namespace }, 0)),
      ...otherProfiles.map((profile) => this.#party({ kind: "workload", profile }, 2)),
      ...this.#hostEndpoints({ kind: "host endpoint" }),
      ...forwarded
        .filter(({ versions }) => versions.some((it) => it?.hosts.some(({ tiers }) => tiers.length > 0)))
        .map((end) => partyOf([end], 2)),
    ];
  }

  /** Returns host endpoints that allow what no policy decides. Any profile treats a flow as theirs does, or as none does. */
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
      return this.#party({ kind: "pod", namespace, facts }, 0, names.findLast(Boolean));
    });
  }

  /**
   * Returns each known pod that changes its node, with a possible host endpoint on the node that it leaves, and then on
   * the one that it joins. That endpoint can filter the pod's traffic, and a pod and its own node skip some policy.
   */
  movedPods(workloads: readonly Party[]): (readonly [pod: Party, host: Party])[] {
    const cluster = this.#cluster;
    const { states, pods } = cluster;
    const node = possibleHostName("host", ANY_NODE);
    return workloads
      .flatMap(({ ends }) => ends)
      .filter(({ name, versions: [a, b] }) => a?.node !== b?.node && pods.every((all) => all.has(name)))
      .flatMap(({ name }) =>
        ["that it leaves", "that it moves to"].map((suffix, index) => {
          const facts = pods.map((all) => all.get(name));
          const pod = cluster.possible({ kind: "pod", namespace: name.replace(/\/.*/, ""), facts });
          const host = cluster.possible({ kind: "host endpoint" });
          const behind = possibleHostEnd(states, node, host, pod);
          const versions = possibleEnd(states, pod, ANY_NODE).versions.with(index, behind.versions[index]);
          return [
            partyOf([{ ...behind, name, versions, suffix }], 0),
            partyOf([possibleHostEnd(states, node, host)], 1),
          ] as const;
        }),
      );
  }

  /** Returns a pod on the host network that only the state with this index has. It sends and receives as its node. */
  hostPod(name: string, index: number): Party {
    const { states } = this.#cluster;
    const facts = states.map((_, i) => (i === index ? { labels: new Map() } : undefined));
    const possible = this.#cluster.possible({ kind: "node", facts });
    return partyOf([possibleEnd(states, possible, possibleHostName("node", ANY_NODE), name)], 0);
  }

  #hostEndpoints(spec: PossibleSpec): readonly Party[] {
    return this.#cluster.settingsNodes.map((node) => {
      const end = possibleHostEnd(this.#cluster.states, possibleHostName("host", node), this.#cluster.possible(spec));
      return partyOf([withSettingsOf(node, end)], 1);
    });
  }

  #party(spec: PossibleSpec, rank: number, name = ""): Party {
    const { states, inputs } = this.#cluster;
    const possible = this.#cluster.possible(spec);
    const ends = new Map<string, End>();
    const exists = (index: number): boolean => !inputs[index]?.deletedNamespaces?.includes(spec.namespace ?? "");
    const on = (node: string): End =>
      getOrInsert(ends, node, () => {
        const end = possibleEnd(states, possible, node, name);
        return { ...end, versions: end.versions.map((version, index) => (exists(index) ? version : undefined)) };
      });
    return { ...partyOf([on(ANY_NODE)], rank), ...(spec.kind !== "network set" && { on }) };
  }
}

function withSettingsOf(node: string, end: End): End {
  if (node === ANY_NODE) return end;
  return {
    ...end,
    suffix: node.startsWith(WILDCARD) ? "that a FelixConfiguration selects" : `with the settings of ${node}`,
  };
}
