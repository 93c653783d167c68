/**
 * A workload without a policy can reach, and be reached by, every other such workload. Listing those connections for
 * each workload that comes or goes would bury the few that a policy grants.
 */
import type { Comparison, FlowChange, SideChange } from "@bulrush/analysis/diff";
import { getOrInsert } from "@bulrush/base";
import type { Direction } from "@bulrush/model";

interface Folded {
  /** The changes that still need a row. */
  readonly changes: readonly FlowChange[];
  /** The directions in which each added endpoint class is open by default. */
  readonly open: ReadonlyMap<string, ReadonlySet<Direction>>;
}

/** Takes out the connections of added and removed workloads that neither their own policy nor the destination's allows. */
export function foldOpenWorkloads({ changes, added, removed }: Comparison): Folded {
  const addedOrRemoved = new Set([...added, ...removed]);
  const kept: FlowChange[] = [];
  const open = new Map<string, Set<Direction>>();
  for (const change of changes) {
    const { from, to, before } = change;
    if (!isOpenByDefault(change, addedOrRemoved)) {
      kept.push(change);
    } else if (before === "absent") {
      if (addedOrRemoved.has(from)) getOrInsert(open, from, () => new Set()).add("egress");
      if (addedOrRemoved.has(to)) getOrInsert(open, to, () => new Set()).add("ingress");
    }
  }
  return { changes: kept, open };
}

/** Returns whether a connection appears or disappears with its workload, and no relevant policy decides it. */
function isOpenByDefault({ from, to, before, after, sides }: FlowChange, addedOrRemoved: ReadonlySet<string>): boolean {
  if (before !== "absent" && after !== "absent") return false;
  if (!addedOrRemoved.has(from) && !addedOrRemoved.has(to)) return false;
  // A change to the egress policy of an existing client has its own row.
  const relevantSides = sides.filter(({ side }) => side !== "egress" || addedOrRemoved.has(from));
  const ownSide = addedOrRemoved.has(from) ? "egress" : "ingress";
  return relevantSides.every(isDefault) && relevantSides.some(({ side }) => side === ownSide);
}

/** Returns whether no policy decides a side. See `decidedBy` for the wording. */
function isDefault({ before, after }: SideChange): boolean {
  return [before, after].every(({ verdict, by }) => verdict === "absent" || by.startsWith("default ("));
}
