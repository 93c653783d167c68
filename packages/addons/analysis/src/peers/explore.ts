import { must } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import { type Direction, matchesDomain, NAMESPACE_LABEL } from "@bulrush/model";
import type { AnalyzedCluster } from "./cluster.ts";
import { WILDCARD } from "./conditions.ts";
import { Distinctions } from "./distinctions.ts";
import { type End, unprotected, versionOf } from "./ends.ts";
import { domainParty, type KnownParties, pairsOf, type Party } from "./parties.ts";
import { type KnownPeer, knownPeersOf, PeerKinds } from "./peer-kinds.ts";
import type { PossibleParties } from "./possible-parties.ts";
import type { Difference, Search } from "./search.ts";

/**
 * Label assignments, such as the values of an `In` term, that are reported for one difference. The limit covers all
 * selectors together. Further assignments are left out.
 */
export const MAX_ALTERNATIVES = 20;

/** Receives each difference with its parties. It may receive one difference more than once. */
export type DifferenceListener = (found: Difference, source: Party, destination: Party) => void;

/**
 * Finds the differences of one IP version without visiting every pair of parties.
 *
 * A flow needs the consent of both ends, so its verdict can differ only if that of one end does. Each end is therefore
 * evaluated first against peers without policies, one for each kind that its rules distinguish. Only the kinds for which
 * the result differs are evaluated with their real members.
 */
export class Explorer {
  readonly #cluster: AnalyzedCluster;
  readonly #search: Search;
  readonly #possible: PossibleParties;
  readonly #family: Family;
  readonly #report: DifferenceListener;
  readonly #known: KnownParties;
  #peers: { readonly all: PeerKinds; readonly changed: PeerKinds } | undefined;

  constructor(
    parts: { cluster: AnalyzedCluster; search: Search; known: KnownParties; possible: PossibleParties },
    family: Family,
    report: DifferenceListener,
  ) {
    this.#cluster = parts.cluster;
    this.#search = parts.search;
    this.#known = parts.known;
    this.#possible = parts.possible;
    this.#family = family;
    this.#report = report;
  }

  /** Reports the differences between two parties. `direction` is that of the flows as `subject` sees them. */
  pair(subject: Party, direction: Direction, peer: Party, onFound?: (found: Difference) => void): void {
    if (!subject.families.includes(this.#family) || !peer.families.includes(this.#family)) return;
    const [source, destination] = direction === "egress" ? [subject, peer] : [peer, subject];
    for (const [own, other] of pairsOf(this.#cluster, subject, peer))
      this.#search.run(own, direction, other, this.#family, (found) => {
        onFound?.(found);
        this.#report(found, source, destination);
        return false;
      });
  }

  /** Reports the differences that the subject's own policy causes for known workloads, hosts, addresses and domain names. */
  knownPeers(subject: Party, direction: Direction): void {
    if (!subject.families.includes(this.#family)) return;
    const [end] = subject.ends;
    if (direction === "egress") this.domains(subject, false);
    for (const kind of this.#kindsOf(end, direction)) {
      const [sample] = kind;
      const { addresses } = must(sample, "peer");
      // Traffic within a node skips some of the node's policy, so it can differ although remote traffic does not.
      const places = end.versions.some((it) => it?.hosts.length) ? [false, true] : [false];
      const differs = places.some((isLocal) => {
        const unfiltered = this.#cluster.states.map((open, index) =>
          unprotected(open, addresses[index] ?? [], isLocal ? end.versions[index]?.node : undefined),
        );
        return this.#search.run(end, direction, { name: "", versions: unfiltered }, this.#family, () => true);
      });
      if (!differs) continue;
      for (const party of new Set([...kind].map((peer) => peer.party))) this.pair(subject, direction, party);
    }
  }

  /**
   * Reports the differences for the domain names in the subject's rules. Of the patterns that match the same rules, it
   * evaluates the others only if the first has a difference.
   *
   * @param inNetworks Whether the names resolve to each network that the rules list, or else to an unlisted address.
   */
  domains(subject: Party, inNetworks: boolean): void {
    const [end] = subject.ends;
    const lists = [...new Set(this.#search.sideOf(end, "egress").rules.map((rule) => rule.dst_domains))].filter(
      (it) => !!it,
    );
    if (lists.length === 0) return;
    const kinds = Map.groupBy(new Set(lists.flat()), (name) =>
      lists.reduce((key, list, i) => (matchesDomain(list, name) ? `${key} ${i}` : key), ""),
    );
    const networks = inNetworks
      ? this.#cluster.networksFor(this.#distinctions(end, "egress"), this.#family)
      : [undefined];
    for (const network of networks)
      for (const names of kinds.values())
        for (const name of names) {
          let differs = false;
          this.pair(subject, "egress", domainParty(this.#cluster, name, network), () => (differs = true));
          if (!differs) break;
        }
  }

  /** Reports the differences that the subject's own policy causes for pods and network sets outside the input. */
  possiblePeers(subject: Party, direction: Direction): void {
    if (!subject.families.includes(this.#family)) return;
    const [end] = subject.ends;
    const { anyPod, networkSet } = this.#possible;
    if (this.canMatch(end, direction, networkSet)) this.pair(subject, direction, networkSet);
    const own = end.possible?.spec.namespace ?? versionOf(end).namespace;
    const likely = new Set<string>();
    const pending = new Set<string>();
    const causeOf = ({ verdicts }: Difference): string =>
      JSON.stringify(verdicts.map((it) => [it?.[direction]?.policy, it?.[direction]?.rule]));
    this.#search.run(end, direction, anyPod, this.#family, (found) => {
      pending.add(causeOf(found));
      for (const assignment of found.assignments().take(MAX_ALTERNATIVES))
        likely.add(anyPod.possible?.factsIn(assignment).get(NAMESPACE_LABEL) ?? WILDCARD);
      if (own !== undefined) likely.add(own);
      return false;
    });
    const visit = (namespace: string): void =>
      this.pair(subject, direction, this.#possible.podsIn(namespace), (found) => pending.delete(causeOf(found)));
    for (const namespace of likely) visit(namespace);
    // The policies of these pods may block the flow in both states, while those of another namespace do not.
    for (const namespace of [WILDCARD, ...this.#cluster.namespaces])
      if (pending.size > 0 && !likely.has(namespace)) visit(namespace);
  }

  /** Returns whether an IP set in the rules of `end` may contain a possible peer. */
  canMatch(end: End, direction: Direction, { ends: [{ possible }] }: Party): boolean {
    return [...this.#distinctions(end, direction).sets].some((id) =>
      this.#cluster.states.some(
        (open, index) => open.state.ipSets.has(id) && possible?.isIn(index, open.describeIpSet(id), 6, 1) !== false,
      ),
    );
  }

  #distinctions(end: End, direction: Direction): Distinctions {
    return new Distinctions(this.#search.sideOf(end, direction).rules, direction === "egress" ? "dst" : "src");
  }

  /** Partitions the known peers for which the end's own policy may decide differently. */
  #kindsOf(end: End, direction: Direction): readonly Iterable<KnownPeer>[] {
    const { changes } = this.#search;
    if (this.#peers === undefined) {
      const all = knownPeersOf(this.#cluster, this.#known, this.#family);
      const changed = all.filter(({ addresses }) => !changes.isSamePeer(addresses));
      this.#peers = { all: new PeerKinds(all), changed: new PeerKinds(changed) };
    }
    const ends = direction === "egress" ? { src: end } : { dst: end };
    const steps = changes.stepsFor(ends, [this.#search.sideOf(end, direction)]);
    // If no step of the policy differs, only a peer that has itself changed can get another verdict from it.
    const peers = steps?.length === 0 ? this.#peers.changed : this.#peers.all;
    return peers.kindsOf(this.#distinctions(end, direction));
  }
}
