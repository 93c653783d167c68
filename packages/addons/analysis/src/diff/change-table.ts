import { compareStrings, getOrInsert } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import { ruleLabelIn } from "@bulrush/verdict";
import { intersectionOf, isAllTraffic, type Traffic, unionOf } from "../classes/traffic-set.ts";
import type { AnalyzedCluster } from "../peers/cluster.ts";
import { isClusterDns } from "../peers/cluster-dns.ts";
import { MAX_ALTERNATIVES } from "../peers/explore.ts";
import { type Named, Names } from "../peers/names.ts";
import type { Party } from "../peers/parties.ts";
import type { Difference } from "../peers/search.ts";
import type { ChangedTraffic, Comparison, FlowChange, SideChange } from "./comparison.ts";
import { sideChanges } from "./side-changes.ts";

const DNS_QUERY: Traffic = { protocol: "udp", ports: [{ first: 53, last: 53 }] };

/** A {@link FlowChange} under construction. */
interface Row extends Pick<FlowChange, "before" | "after" | "sides"> {
  readonly source: Named;
  readonly destination: Named;
  readonly causes: readonly string[];
  /** The traffic classes whose verdict changed, by IP version. */
  readonly hits: Readonly<Record<Family, Traffic[]>>;
}

/**
 * Merges differences into rows. One edited rule changes the flows of many hypothetical peers, which would bury those of
 * real workloads. A row is therefore listed only if it has a cause that no row with likelier ends (a lower rank) has.
 * The list is empty only if no difference was added.
 */
export class ChangeTable {
  readonly #rows = new Map<string, Row>();
  readonly #cluster: AnalyzedCluster;
  readonly #order: ReadonlyMap<Party, number>;
  readonly #names: Names;

  /** @param known The known parties, in the order in which to list them. */
  constructor(cluster: AnalyzedCluster, known: readonly Party[]) {
    this.#cluster = cluster;
    this.#order = new Map(known.map((party, i) => [party, i]));
    this.#names = new Names(cluster);
  }

  get isEmpty(): boolean {
    return this.#rows.size === 0;
  }

  add(found: Difference, from: Party, to: Party): void {
    const [before, after] = found.verdicts;
    const sides = sideChanges(before, after);
    const causes = causesOf(found, sides);
    const isOpened = after?.verdict === "allow";
    // A flow within a party goes to its second member.
    const toName = to.ends[from === to ? 1 : 0]?.name;
    for (const assignment of found.assignments().take(MAX_ALTERNATIVES)) {
      const source = this.#names.of(from, found.source, assignment, isOpened, from.ends[0].name);
      const destination = this.#names.of(to, found.destination, assignment, isOpened, toName);
      const key = JSON.stringify([source.name, destination.name, sides]);
      const row = getOrInsert(
        this.#rows,
        key,
        (): Row => ({
          source,
          destination,
          before: before?.verdict ?? "absent",
          after: after?.verdict ?? "absent",
          sides,
          causes,
          hits: { 4: [], 6: [] },
        }),
      );
      row.hits[found.family].push(found.traffic);
    }
  }

  /** @param families The IP versions that were compared. `dns` is the party of the assumed cluster DNS. */
  result(families: readonly Family[], dns: Party | undefined): Pick<Comparison, "changes" | "members" | "losesDns"> {
    const rows = rowsWithNewCauses(this.#rows.values());
    rows.sort((a, b) => this.#compare(a.source, b.source) || this.#compare(a.destination, b.destination));
    const ends = rows.flatMap(({ source, destination }) => [source, destination]);
    return {
      changes: rows.map((row) => changeOf(row, families)),
      members: Object.fromEntries(ends.map(({ name, members }) => [name, members])),
      losesDns: this.#sourcesLosingDns(rows, dns),
    };
  }

  /** Returns the names of the sources that probably exist and can no longer query the cluster DNS. */
  #sourcesLosingDns(rows: readonly Row[], assumedDns: Party | undefined): string[] {
    // A policy that is retired with its workload leaves only hypothetical pods without DNS.
    const [podsBefore, podsAfter] = this.#cluster.pods;
    const retiresPods = podsBefore?.keys().some((name) => !podsAfter?.has(name));
    const names = new Set<string>();
    for (const { source, destination, after, hits } of rows) {
      if (after !== "deny") continue;
      const isToDns = destination.party === assumedDns || this.#hasDnsPod(destination.party);
      if (!isToDns) continue;
      const deniedQueries = intersectionOf([...hits[4], ...hits[6]], [DNS_QUERY]);
      const isHypothetical = source.members[0]?.isPossible && (source.needsLabels || retiresPods);
      if (deniedQueries.length > 0 && !isHypothetical) names.add(source.name);
    }
    return [...names];
  }

  #hasDnsPod({ ends }: Party): boolean {
    const isDnsPod = (name: string): boolean =>
      this.#cluster.pods.some((pods) => isClusterDns(pods.get(name)?.labels ?? new Map()));
    return ends.some(({ name }) => isDnsPod(name));
  }

  #compare(a: Named, b: Named): number {
    return this.#positionOf(a) - this.#positionOf(b) || compareStrings(a.name, b.name);
  }

  /** Possible parties come after all known ones. */
  #positionOf({ party }: Named): number {
    return this.#order.get(party) ?? this.#order.size;
  }
}

/** Keeps the rows that have a cause that no row of a lower rank has. */
function rowsWithNewCauses(rows: Iterable<Row>): Row[] {
  const byRank = Map.groupBy(rows, ({ source, destination }) => source.rank + destination.rank);
  const ascending = [...byRank].sort(([a], [b]) => a - b);
  const listedCauses = new Set<string>();
  const listed: Row[] = [];
  for (const [, rowsOfRank] of ascending) {
    const kept = rowsOfRank.filter(({ causes }) => causes.some((cause) => !listedCauses.has(cause)));
    for (const row of kept) {
      listed.push(row);
      for (const cause of row.causes) listedCauses.add(cause);
    }
  }
  return listed;
}

/**
 * Returns the ends that exist in only one state, and the rules that admit a new source. If both ends exist in both
 * states, returns the rules that allow or deny the flow differently.
 */
function causesOf({ source, destination }: Difference, sides: readonly SideChange[]): string[] {
  const unmatched = [source, destination].filter(({ end }) => end.versions.includes(undefined));
  if (unmatched.length > 0) {
    // The pods that admit a new client may be missing from the input, as those of a database operator are.
    const grants = sides.filter(({ side, after }) => side === "ingress" && ruleLabelIn(after.by) !== undefined);
    const newGrants = source.end.versions[0] === undefined ? grants : [];
    return [...unmatched.map(({ end }) => end.name), ...newGrants.map(({ after }) => `${source.end.name} ${after.by}`)];
  }
  const rules = sides
    .filter(({ before, after }) => before.verdict !== after.verdict)
    .flatMap(({ before, after }) => [before, after])
    .filter(({ verdict, by }) => verdict === "allow" || ruleLabelIn(by) !== undefined);
  return rules.length > 0 ? rules.map(({ by }) => by) : [JSON.stringify(sides)];
}

/** Builds a {@link FlowChange}, merging adjacent traffic classes and IP versions with the same traffic. */
function changeOf({ source, destination, before, after, sides, hits }: Row, families: readonly Family[]): FlowChange {
  const sets = families
    .filter((family) => [source, destination].every(({ party }) => party.families.includes(family)))
    .map((family) => ({ family, set: unionOf(hits[family]) }));
  const merged = new Map<string, ChangedTraffic>();
  for (const { family, set } of sets)
    for (const traffic of set) {
      const key = JSON.stringify(traffic);
      const otherVersions = merged.get(key)?.ipVersions ?? [];
      merged.set(key, { ...traffic, ipVersions: [...otherVersions, family] });
    }
  return {
    from: source.name,
    to: destination.name,
    fromCount: source.party.count,
    toCount: destination.party.count,
    before,
    after,
    sides,
    traffic: [...merged.values()],
    isAllTraffic: sets.every(({ set }) => isAllTraffic(set)),
  };
}
