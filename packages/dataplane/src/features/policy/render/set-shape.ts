/**
 * The kernel sets that store one IP set in one IP family.
 *
 * Single addresses go in a hash set and CIDRs in an interval set, because updating an interval set takes time
 * proportional to its size (5 ms at 100k elements, against 30 us for a hash set). A rule therefore looks an address up
 * in both sets. An empty set is omitted unless it is the only one. A large set is split into shards (sharded-set.ts).
 * Apart from deferred removals and a sharded set that is shrinking, the shape depends only on the current members, so a
 * restarted agent renders the same ruleset.
 */
export interface IpSetLayout {
  /** Names of the nftables sets that hold the IP set's members. */
  readonly names: readonly string[];
  /** Name of the set of this host's addresses. Present if the IP set is that of a `nodes` peer which selects this node. */
  readonly localName?: string;
}

/** Resolves an IP set ID to its kernel sets. The calculation graph sends each IP set before any rule that uses it. */
export type SetLookup = (id: string) => IpSetLayout;
