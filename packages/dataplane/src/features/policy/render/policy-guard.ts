/**
 * Renders policy guards, which either drop or only count (see `guardsOnlyCount`):
 *
 *     dropping:   MATCHES counter goto ──> cali-drop-NAME
 *     counting:   MATCHES counter jump ──> cali-count-NAME: sample for the warning, count, return to the next rule
 */
import type { RuleState, Statement } from "@bulrush/nftables";
import { calicoPrefixes, type GuardName } from "@bulrush/verdict/node";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { commented } from "./layer.ts";
import { type Action, countAs, dropAs } from "./named-drop.ts";
import { inInterfaces, outInterfaces } from "./statements.ts";
import type { PacketSide } from "./workload-match.ts";

export interface Guard {
  readonly name: GuardName;
  readonly action?: Action;
  readonly comment: string;
  readonly matches: readonly Statement[];
  /** The alternative further matches of the packets that are dropped even while the guard only counts. */
  readonly alwaysDrops?: readonly (readonly Statement[])[];
}

export function guardRules(
  { action, alwaysDrops = [], comment, matches, name }: Guard,
  onlyCounts: boolean,
): RuleState[] {
  const drop = dropAs(name, action);
  if (!onlyCounts) return [commented(comment, ...matches, ...drop)];
  return [
    ...alwaysDrops.map((further) => commented(comment, ...matches, ...further, ...drop)),
    commented(`Without policy, only count: ${comment}`, ...matches, ...countAs(name)),
  ];
}

/** Returns the alternative matches for a packet from ("in") or to ("out") an interface of Calico's CNI plugin. */
export function calicoMatches(side: PacketSide, config: DataplaneConfig): Statement[][] {
  const matchPrefix = side === "in" ? inInterfaces : outInterfaces;
  return calicoPrefixes(config).map((prefix) => [matchPrefix(prefix)]);
}
