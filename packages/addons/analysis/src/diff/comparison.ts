import type { FlowVerdict, Outcome } from "@bulrush/verdict";
import type { Traffic } from "../classes/traffic-set.ts";
import type { PartyMember } from "../peers/parties.ts";

/** A change in the verdict or deciding rule on one side of a flow. */
export interface SideChange {
  /** The side of the flow: "egress", "ingress", or a label such as "ingress (normal) at host endpoint node/name". */
  readonly side: string;
  readonly before: SideDecision;
  readonly after: SideDecision;
}

/** The decision on one side of a flow. The verdict is "absent" if that side is not evaluated. */
export interface SideDecision {
  readonly verdict: Outcome["verdict"] | "absent";
  /** The deciding policy and rule, formatted as in `bulrushctl explain`. */
  readonly by: string;
}

/** Traffic whose verdict changed. */
export interface ChangedTraffic extends Traffic {
  readonly ipVersions: readonly (4 | 6)[];
}

/**
 * Flows whose verdict changed for the same reason, between two classes of endpoints. A class is a group of endpoints
 * that policy treats identically.
 */
export interface FlowChange {
  readonly from: string;
  readonly to: string;
  /** The number of endpoints in the source class. `toCount` is that of the destination class. */
  readonly fromCount: number;
  readonly toCount: number;
  /** Exactly one of the verdicts is "allow". A verdict is "absent" if an end does not exist. */
  readonly before: FlowVerdict["verdict"] | "absent";
  readonly after: FlowVerdict["verdict"] | "absent";
  readonly sides: readonly SideChange[];
  readonly traffic: readonly ChangedTraffic[];
  /** Whether the verdict changed for every protocol, port and IP version. */
  readonly isAllTraffic: boolean;
  /** The environments, overlays or directories in which it occurs, if the repository has several. */
  readonly deployments?: readonly string[];
}

/** The result of comparing two cluster states, as printed by `bulrushctl diff -o json`. */
export interface Comparison {
  readonly changes: readonly FlowChange[];
  /** Number of flows that were evaluated against both the old and the new cluster state. */
  readonly evaluatedFlows: number;
  /** Reasons that the comparison is incomplete, such as a limit being reached. Empty if it is complete. */
  readonly incomplete: readonly string[];
  readonly endpointClasses: number;
  /** The most traffic classes that were evaluated for one pair of endpoint classes. */
  readonly trafficClasses: number;
  /** For each class that `changes` names, the workloads that own its pods, its address ranges, or its description. */
  readonly members: Readonly<Record<string, readonly PartyMember[]>>;
  /** Names of the endpoints that exist only in the new state. `removed` lists the endpoints only in the old state. */
  readonly added: readonly string[];
  readonly removed: readonly string[];
  /** The workloads and whole namespaces, as `changes` names them, that can no longer query cluster DNS on UDP port 53. */
  readonly losesDns: readonly string[];
}
