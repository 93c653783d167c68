import { formatCidr } from "@bulrush/ip";
import { NAMESPACE_LABEL } from "@bulrush/model";
import type { PlacedEnd } from "./candidate-flow.ts";
import type { AnalyzedCluster } from "./cluster.ts";
import { CLUSTER_DNS } from "./cluster-dns.ts";
import { type VariableValues, WILDCARD } from "./conditions.ts";
import type { PartyMember, Party } from "./parties.ts";
import { describePossiblePeer } from "./possible.ts";

/** One end of a flow as a reader sees it. */
export interface Named {
  readonly name: string;
  readonly party: Party;
  readonly members: readonly PartyMember[];
  /** Above 0 for a remote possibility, such as a pod at an unusual address, and for pods like a known workload. */
  readonly rank: number;
  /** Set for a peer outside the input that must have certain labels. Nothing shows that one exists. */
  readonly needsLabels?: boolean;
}

/** Names the ends of flows. */
export class Names {
  /** The labels of the known pods and of cluster DNS, by namespace. */
  readonly #labels: ReadonlyMap<string | undefined, readonly ReadonlyMap<string, string>[]>;

  constructor({ pods }: AnalyzedCluster) {
    const labels = pods.flatMap((all) => [...all.values()].map((pod) => pod.labels));
    const dns = new Map<string, string>([CLUSTER_DNS.label, [NAMESPACE_LABEL, CLUSTER_DNS.namespace]]);
    this.#labels = Map.groupBy([...labels, dns], (each) => each.get(NAMESPACE_LABEL));
  }

  /**
   * @param isAllowed Whether the flow is allowed in the end. Access for a whole namespace is then worth listing even if
   * its known workloads are.
   * @param name The name of a known end, or of a possible one that has a name.
   */
  of(party: Party, { end, network }: PlacedEnd, assignment: VariableValues, isAllowed: boolean, name = ""): Named {
    const { possible, possibleHost, suffix } = end;
    if (possible === undefined) return { name, party, members: party.members, rank: party.rank };
    const { text, namespace, labels, assumesLabels } = describePossiblePeer(
      possible.spec,
      possible.factsIn(assignment),
      name || undefined,
    );
    const hasLabels = (pod: ReadonlyMap<string, string>): boolean =>
      [...labels].every(([label, value]) => pod.has(label) && (value === WILDCARD || pod.get(label) === value));
    const isLikeKnown = (labels.size > 0 || !isAllowed) && this.#labels.get(namespace)?.some(hasLabels) === true;
    const parts = [
      text,
      network && `at an address in ${formatCidr(network.blocks[0].cidr)}`,
      possibleHost && `behind ${describePossiblePeer(possibleHost.spec, possibleHost.factsIn(assignment)).text}`,
      suffix,
    ];
    const id = parts.filter(Boolean).join(" ");
    const rank = party.rank + (name === "" ? Number(isLikeKnown) + Number(assumesLabels) : 0) + (network ? 4 : 0);
    return { name: id, party, members: [{ id, isPossible: true }], rank, needsLabels: labels.size > 0 };
  }
}
