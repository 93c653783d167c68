/** Groups the peers that the input has by what the rules of one end can tell about them. */
import { getOrInsert } from "@bulrush/base";
import { type Address, type Family, parseAddress } from "@bulrush/ip";
import { allNodeAddresses } from "@bulrush/model";
import { isNodeAddress } from "@bulrush/verdict";
import type { AddressMembership } from "../classes/address-memberships.ts";
import type { AnalyzedCluster } from "./cluster.ts";
import type { Distinctions } from "./distinctions.ts";
import { versionOf } from "./ends.ts";
import type { KnownParties, Party } from "./parties.ts";

/** A known workload, address or host, with one of its addresses in each state and the memberships of that address. */
export interface KnownPeer {
  readonly party: Party;
  readonly addresses: readonly (readonly Address[])[];
  readonly memberships: readonly (readonly AddressMembership[])[];
  /** Built-in rules treat the address of a node unlike others. */
  readonly isNode: boolean;
}

export class PeerKinds {
  readonly #peers: readonly KnownPeer[];
  /** The peers that each IP set or CIDR contains. */
  readonly #members = new Map<string, KnownPeer[]>();
  readonly #kinds = new Map<string, readonly Iterable<KnownPeer>[]>();

  constructor(peers: readonly KnownPeer[]) {
    this.#peers = peers;
    for (const peer of peers)
      for (const reference of new Set(peer.memberships.flat().map((membership) => membership.reference)))
        getOrInsert(this.#members, reference, () => []).push(peer);
  }

  /** Partitions the peers by what rules can tell about them. */
  kindsOf(distinctions: Distinctions): readonly Iterable<KnownPeer>[] {
    return getOrInsert(this.#kinds, distinctions.key, () => {
      const peers = this.#peers;
      const listed = new Set(distinctions.references.flatMap((reference) => this.#members.get(reference) ?? []));
      const groups = Map.groupBy(listed, ({ memberships, isNode }) =>
        JSON.stringify([isNode, memberships.map((each) => distinctions.of(each))]),
      );
      const rest = { [Symbol.iterator]: () => peers.values().filter((peer) => !listed.has(peer)) };
      return [...groups.values(), ...(listed.size < peers.length ? [rest] : [])];
    });
  }
}

/** Returns the peers of one IP version. A Node is one peer for each of its addresses. */
export function knownPeersOf(
  { states, memberships }: AnalyzedCluster,
  known: KnownParties,
  family: Family,
): KnownPeer[] {
  const peerOf = (party: Party, all: readonly (readonly Address[])[]): KnownPeer => {
    const own = all.map((list) => list.filter((address) => address.family === family));
    const isNode = states.some(({ state }, index) => own[index]?.some((address) => isNodeAddress(state, address)));
    return {
      party,
      addresses: own,
      memberships: own.map(([address]) => (address ? memberships.of(address) : [])),
      isNode,
    };
  };
  // A peer that is missing from a state has differences of its own, which it reports as a subject.
  return [...known.workloads, ...known.addresses, ...known.hosts]
    .filter(({ families, ends }) => families.includes(family) && ends[0].versions.every(Boolean))
    .flatMap((party) => {
      const { versions } = party.ends[0];
      const { isHost, node = "" } = versionOf(party.ends[0]);
      const resource = isHost ? states.at(-1)?.explainer.nodeOf(node) : undefined;
      const sources = (resource ? allNodeAddresses(resource) : []).flatMap((text) => parseAddress(text) ?? []);
      return [
        versions.map((version) => version?.addresses ?? []),
        ...sources.filter((address) => address.family === family).map((address) => states.map(() => [address])),
      ].map((all) => peerOf(party, all));
    });
}
